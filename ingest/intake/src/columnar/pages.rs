//! The pages of a Parquet file, within limits: the library allocates whatever a page asks for.

use crate::WHOLE_BYTES_MAX;
use crate::budget::MEMORY_BYTES_MAX;
use crate::table::TableError;
use bytes::Bytes;
use parquet::column::page::{Page, PageMetadata, PageReader};
use parquet::errors::Result;
use parquet::file::metadata::ColumnChunkMetaData;
use parquet::file::reader::{ChunkReader, Length};
use parquet::file::serialized_reader::SerializedPageReader;
use std::io::{self, BufRead as _, BufReader, Read, Seek, SeekFrom};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};

/// Maximum total uncompressed size of each column's largest page in a row group. Decoded values get
/// the other half of the memory budget.
const PAGES_BYTES_MAX: u64 = MEMORY_BYTES_MAX as u64 / 2;
/// Maximum values in a dictionary, or in a page of lists, which may all belong to one row.
const PAGE_VALUES_MAX: u32 = 1 << 24;
/// Maximum size of a dictionary page header.
const DICTIONARY_HEADER_BYTES_MAX: i64 = 100;

trait SeekableFile: Read + Seek + Send {}

impl<F: Read + Seek + Send> SeekableFile for F {}

/// A file, and a position in it. Each clone has its own position.
#[derive(Clone)]
pub(super) struct ParquetBytes {
    file: Arc<Mutex<dyn SeekableFile>>,
    length: u64,
    position: u64,
}

impl ParquetBytes {
    pub(super) fn new(mut file: impl Read + Seek + Send + 'static) -> io::Result<Self> {
        Ok(Self {
            length: file.seek(SeekFrom::End(0))?,
            file: Arc::new(Mutex::new(file)),
            position: 0,
        })
    }

    /// Refuses a file whose footer cannot be read, and says why.
    pub(super) fn check_end(&self) -> Result<(), TableError> {
        let mut end = Vec::new();
        let mut file = self.at(self.length.saturating_sub(8));
        file.read_to_end(&mut end)?;
        let why = match end.split_first_chunk() {
            Some((length, b"PAR1")) if u64::from(u32::from_le_bytes(*length)) > WHOLE_BYTES_MAX => {
                format!("its footer has more than {} MiB", WHOLE_BYTES_MAX >> 20)
            }
            Some((_, b"PAR1")) => return Ok(()),
            Some((_, b"PARE")) => "it is encrypted Parquet; decrypt it first".to_owned(),
            Some(_) | None => "the Parquet footer is missing; is the file truncated?".to_owned(),
        };
        Err(TableError::Malformed(why))
    }

    fn at(&self, position: u64) -> Self {
        Self {
            position,
            ..self.clone()
        }
    }
}

impl Read for ParquetBytes {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        file.seek(SeekFrom::Start(self.position))?;
        let count = file.read(buffer)?;
        self.position += count as u64;
        Ok(count)
    }
}

impl Length for ParquetBytes {
    fn len(&self) -> u64 {
        self.length
    }
}

impl ChunkReader for ParquetBytes {
    type T = BufReader<Self>;

    fn get_read(&self, start: u64) -> Result<Self::T> {
        Ok(BufReader::new(self.at(start)))
    }

    fn get_bytes(&self, start: u64, length: usize) -> Result<Bytes> {
        if start.saturating_add(length as u64) > self.length {
            return Err(TableError::damaged("a page lies beyond the end of the file").into());
        }
        let mut bytes = vec![0; length];
        let read = self.at(start).read_exact(&mut bytes);
        read.map_err(TableError::Unreadable)?;
        Ok(bytes.into())
    }
}

/// Whether a writer left the header of a dictionary out of its column's size, as parquet-mr did
/// before 1.2.9.
pub(super) fn understates_sizes(writer: &str) -> bool {
    let Some(rest) = writer.strip_prefix("parquet-mr") else {
        return false;
    };
    let numbers = rest.trim_start_matches(" version ").split(['.', '-', ' ']);
    let version = numbers.map_while(|number| number.parse::<u32>().ok());
    version.lt([1, 2, 9])
}

/// Opens a page reader for one column of a Parquet row group. `held_bytes` tracks the page memory
/// of all the group's columns.
pub(super) fn column_pages(
    file: &ParquetBytes,
    chunk: &ColumnChunkMetaData,
    is_understated: bool,
    rows: usize,
    held_bytes: &Arc<AtomicU64>,
) -> Result<Box<dyn PageReader>> {
    // Some writers give the offset 0 for a dictionary that does not exist.
    let dictionary = chunk.dictionary_page_offset().filter(|offset| *offset != 0);
    let spare_bytes = i64::from(is_understated) * DICTIONARY_HEADER_BYTES_MAX;
    let chunk = &(chunk.clone().into_builder())
        .set_dictionary_page_offset(dictionary)
        .set_total_compressed_size(chunk.compressed_size().saturating_add(spare_bytes))
        .build()?;
    let name = chunk.column_path().string();
    let bytes = ColumnBytes {
        file: file.clone(),
        name: name.clone(),
        next_header: chunk.byte_range().0.into(),
        largest_page_bytes: AtomicU64::new(0),
        held_bytes: Arc::clone(held_bytes),
    };
    Ok(Box::new(CountedPages {
        pages: SerializedPageReader::new(Arc::new(bytes), chunk, rows, None)?,
        name,
        has_lists: chunk.column_descr().max_rep_level() > 0,
        values_left: is_understated.then(|| chunk.num_values()),
    }))
}

/// Reads one column's bytes, and checks the size in each page header before the library allocates
/// it.
struct ColumnBytes {
    file: ParquetBytes,
    name: String,
    next_header: AtomicU64,
    largest_page_bytes: AtomicU64,
    held_bytes: Arc<AtomicU64>,
}

impl ColumnBytes {
    fn admit(&self, header: &[u8]) -> Result<(), TableError> {
        let name = &self.name;
        let bytes = page_bytes(header).ok_or_else(|| {
            TableError::Malformed(format!("its column `{name}` is encrypted or damaged"))
        })?;
        let growth = bytes.saturating_sub(self.largest_page_bytes.fetch_max(bytes, Relaxed));
        if self.held_bytes.fetch_add(growth, Relaxed) + growth > PAGES_BYTES_MAX {
            return Err(TableError::Malformed(format!(
                "with the column `{name}`, its pages unpack to more than {} MiB at a time; write \
                 it with smaller pages",
                PAGES_BYTES_MAX >> 20
            )));
        }
        Ok(())
    }
}

/// The size of a page, compressed or uncompressed, whichever is larger. A page header begins with
/// the type and these sizes, as integers in Thrift's compact protocol.
fn page_bytes(header: &[u8]) -> Option<u64> {
    const NEXT_FIELD_IS_INTEGER: u8 = 0x15;
    let mut bytes = header.iter();
    let mut field = || {
        bytes.next().filter(|tag| **tag == NEXT_FIELD_IS_INTEGER)?;
        let mut zigzag = 0;
        for (shift, byte) in (0..35).step_by(7).zip(&mut bytes) {
            zigzag |= u64::from(byte & 0x7f) << shift;
            if *byte < 0x80 {
                return (zigzag % 2 == 0).then_some(zigzag / 2);
            }
        }
        None
    };
    field()?;
    Some(field()?.max(field()?))
}

impl Length for ColumnBytes {
    fn len(&self) -> u64 {
        self.file.length
    }
}

impl ChunkReader for ColumnBytes {
    type T = BufReader<ParquetBytes>;

    fn get_read(&self, start: u64) -> Result<Self::T> {
        let mut bytes = self.file.get_read(start)?;
        if start == self.next_header.load(Relaxed) {
            self.admit(bytes.fill_buf().map_err(TableError::Unreadable)?)?;
        }
        Ok(bytes)
    }

    fn get_bytes(&self, start: u64, length: usize) -> Result<Bytes> {
        let bytes = self.file.get_bytes(start, length)?;
        self.next_header.store(start + length as u64, Relaxed);
        Ok(bytes)
    }
}

/// A page reader that refuses small pages which would expand to billions of values.
struct CountedPages {
    pages: SerializedPageReader<ColumnBytes>,
    name: String,
    has_lists: bool,
    /// Values left in the column; set only if the writer understated the column's size.
    values_left: Option<i64>,
}

impl CountedPages {
    fn has_ended(&self) -> bool {
        self.values_left.is_some_and(|left| left <= 0)
    }
}

impl PageReader for CountedPages {
    fn get_next_page(&mut self) -> Result<Option<Page>> {
        if self.has_ended() {
            return Ok(None);
        }
        let page = self.pages.get_next_page()?;
        if let (Some(left), Some(page)) = (&mut self.values_left, &page)
            && page.is_data_page()
        {
            *left -= i64::from(page.num_values());
        }
        let is_held = |page: &&Page| self.has_lists || matches!(page, Page::DictionaryPage { .. });
        if page.as_ref().filter(is_held).map(Page::num_values) > Some(PAGE_VALUES_MAX) {
            let why = format!(
                "a page of its column `{}` has more than {PAGE_VALUES_MAX} values; write it with \
                 smaller pages",
                self.name
            );
            return Err(TableError::Malformed(why).into());
        }
        Ok(page)
    }

    fn peek_next_page(&mut self) -> Result<Option<PageMetadata>> {
        match self.has_ended() {
            true => Ok(None),
            false => self.pages.peek_next_page(),
        }
    }

    fn skip_next_page(&mut self) -> Result<()> {
        self.pages.skip_next_page()
    }

    fn at_record_boundary(&mut self) -> Result<bool> {
        Ok(self.has_ended() || self.pages.at_record_boundary()?)
    }
}

impl Iterator for CountedPages {
    type Item = Result<Page>;

    fn next(&mut self) -> Option<Self::Item> {
        self.get_next_page().transpose()
    }
}
