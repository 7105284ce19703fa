//! Recognises unsupported file formats, so that the error can name the format.

use crate::table::TableError;
use crate::xml::XmlName;
use std::io::Cursor;

const NO_TABLE: &str = "which is not a table";
const EXPORT: &str = "which cannot be imported: export its data as CSV or Parquet";
const UNPACK: &str = "which cannot be imported: unpack it first, or use zip or gzip";
const SAVE_AS_XLSX: &str = "which cannot be imported: save it as xlsx or ods";
const SAVE_AS_UTF_8: &str = "which cannot be imported: save it as UTF-8";

/// Magic bytes of unsupported formats: offset, bytes, format name and advice.
const SIGNATURES: [(usize, &[u8], &str, &str); 42] = [
    (0, b"%PDF-", "a PDF document", EXPORT),
    (0, b"%!PS", "a PostScript document", NO_TABLE),
    (0, b"{\\rtf", "an RTF document", EXPORT),
    (0, b"\x89PNG", "a PNG image", NO_TABLE),
    (0, b"\xff\xd8\xff", "a JPEG image", NO_TABLE),
    (0, b"GIF8", "a GIF image", NO_TABLE),
    (0, b"II*\0", "a TIFF image", NO_TABLE),
    (0, b"MM\0*", "a TIFF image", NO_TABLE),
    (0, b"BM", "a BMP image", NO_TABLE),
    (8, b"WEBP", "a WebP image", NO_TABLE),
    (0, b"RIFF", "an audio or video file", NO_TABLE),
    (4, b"ftyp", "an MP4 video or a HEIF image", NO_TABLE),
    (0, b"ID3", "an MP3 audio file", NO_TABLE),
    (0, b"OggS", "an Ogg audio or video file", NO_TABLE),
    (0, b"\x7fELF", "an ELF executable", NO_TABLE),
    (0, b"MZ", "a Windows executable", NO_TABLE),
    (0, b"\xcf\xfa\xed\xfe", "a Mach-O executable", NO_TABLE),
    (
        0,
        b"\xca\xfe\xba\xbe",
        "a Mach-O or Java executable",
        NO_TABLE,
    ),
    (0, b"\0asm", "a WebAssembly executable", NO_TABLE),
    (0, b"\x1f\x8b", "gzip data inside gzip", UNPACK),
    (4, b"1AY&SY", "compressed with bzip2", UNPACK),
    (0, b"\xfd7zXZ\0", "compressed with xz", UNPACK),
    (0, b"\x28\xb5\x2f\xfd", "compressed with Zstandard", UNPACK),
    (0, b"\x04\x22\x4d\x18", "compressed with LZ4", UNPACK),
    (0, b"7z\xbc\xaf", "a 7z archive", UNPACK),
    (0, b"Rar!\x1a", "a RAR archive", UNPACK),
    (257, b"ustar", "a tar archive", UNPACK),
    (0, b"ARROW1", "an Arrow (Feather) file", EXPORT),
    (0, b"Obj\x01", "an Avro file", EXPORT),
    (0, b"ORC", "an ORC file", EXPORT),
    (0, b"\x89HDF", "an HDF5 file", EXPORT),
    (0, b"CDF", "a NetCDF file", EXPORT),
    (0, b"\x93NUMPY", "a NumPy array", EXPORT),
    (8, b"DUCK", "a DuckDB database", EXPORT),
    (4, b"Standard Jet", "an Access database", EXPORT),
    (4, b"Standard ACE", "an Access database", EXPORT),
    (0, b"<stata_dta>", "a Stata file", EXPORT),
    (0, b"$FL2", "an SPSS file", EXPORT),
    (12, b"\xc2\xea\x81\x60", "a SAS file", EXPORT),
    (0, b"RDX", "an R data file", EXPORT),
    (0, b"\xff\xfe\0\0", "text in UTF-32", SAVE_AS_UTF_8),
    (0, b"\0\0\xfe\xff", "text in UTF-32", SAVE_AS_UTF_8),
];

/// Refuses a file whose magic bytes show an unsupported format.
pub(crate) fn refuse_by_signature(head: &[u8]) -> Result<(), TableError> {
    let found = SIGNATURES.iter().find(|(at, bytes, ..)| {
        // A table may begin with MZ, the code of Mozambique.
        let is_word = bytes
            .iter()
            .all(|byte| byte.is_ascii_alphanumeric() || *byte == b' ');
        let is_there = head.get(*at..).is_some_and(|rest| rest.starts_with(bytes));
        is_there && (*at == 0 && !is_word || is_binary(head))
    });
    found.map_or(Ok(()), |(.., name, advice)| Err(refusal(name, advice)))
}

/// Whether more than one byte in fifty is a control character that text never has. In random data,
/// one in eleven is.
pub(crate) fn is_binary(head: &[u8]) -> bool {
    let controls = head.iter().filter(|byte| matches!(byte, 0..=8 | 14..=26));
    controls.count() > 2.max(head.len() / 50)
}

pub(crate) fn binary() -> TableError {
    refusal("binary data of an unknown format", NO_TABLE)
}

/// Refuses zip-based documents that are not workbooks, such as DOCX.
pub(crate) fn refuse_zipped(file: &[u8]) -> Result<(), TableError> {
    const PARTS: [(&str, &str); 4] = [
        ("word/document.xml", "a Word document (docx)"),
        ("ppt/presentation.xml", "a PowerPoint presentation (pptx)"),
        ("visio/document.xml", "a Visio drawing"),
        ("META-INF/container.xml", "an EPUB book"),
    ];
    const MEDIA_TYPES: [(&str, &str); 3] = [
        ("opendocument.text", "an OpenDocument text (odt)"),
        (
            "opendocument.presentation",
            "an OpenDocument presentation (odp)",
        ),
        ("opendocument.graphics", "an OpenDocument drawing (odg)"),
    ];
    let Ok(mut archive) = zip::ZipArchive::new(Cursor::new(file)) else {
        return Ok(()); // the reader of workbooks reports the error
    };
    let mut media_type = String::new();
    if let Ok(part) = archive.by_name("mimetype") {
        std::io::Read::read_to_string(&mut std::io::Read::take(part, 100), &mut media_type).ok();
    }
    let by_part = PARTS
        .iter()
        .find(|(part, _)| archive.index_for_name(part).is_some());
    let found = by_part.or(MEDIA_TYPES
        .iter()
        .find(|(name, _)| media_type.contains(name)));
    found.map_or(Ok(()), |(_, name)| Err(refusal(name, EXPORT)))
}

/// Refuses XML whose elements are markup, and not records.
pub(crate) fn refuse_xml(root: &XmlName) -> Result<(), TableError> {
    let is_in = |namespace| root.namespace.contains(namespace);
    let (name, advice) = match root.local() {
        "svg" => ("an SVG image", NO_TABLE),
        "Workbook" if is_in("office:spreadsheet") => ("an Excel 2003 XML workbook", SAVE_AS_XLSX),
        "document" if is_in("opendocument") => ("a flat OpenDocument file", SAVE_AS_XLSX),
        "TriX" | "trix" => (
            "RDF in TriX",
            "which cannot be imported: convert it to TriG",
        ),
        "plist" => (
            "a property list",
            "which cannot be imported: convert it to JSON",
        ),
        _ => return Ok(()),
    };
    Err(refusal(name, advice))
}

fn refusal(name: &str, advice: &str) -> TableError {
    TableError::Malformed(format!("it is {name}, {advice}"))
}
