//! Tests of the Parquet reader, mostly on files that the tests generate.

use crate::{Table, TableError, TableLayout};
use parquet::basic::Compression;
use parquet::data_type::{
    ByteArrayType, DataType, FixedLenByteArrayType, FloatType, Int32Type, Int64Type, Int96,
    Int96Type,
};
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaDataReader, ParquetMetaDataWriter};
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::parser::parse_message_type;
use serde_json::{Value, json};
use std::io::Cursor;

/// The values of a column, its definition levels and its repetition levels.
type Entries<'a, T> = (&'a [T], &'a [i16], &'a [i16]);

/// A file with these fields, whose columns have one physical type, and `groups` equal row groups.
fn file<T: DataType>(fields: &str, columns: &[Entries<'_, T::T>], groups: usize) -> Vec<u8> {
    let schema = parse_message_type(&format!("message m {{ {fields} }}")).unwrap();
    let settings = WriterProperties::builder().set_compression(Compression::SNAPPY);
    let writer = SerializedFileWriter::new(Vec::new(), schema.into(), settings.build().into());
    let mut writer = writer.unwrap();
    for _ in 0..groups {
        let mut group = writer.next_row_group().unwrap();
        for (values, definitions, repetitions) in columns {
            let mut column = group.next_column().unwrap().unwrap();
            let typed = column.typed::<T>();
            let [definitions, repetitions] =
                [*definitions, *repetitions].map(|all| Some(all).filter(|all| !all.is_empty()));
            typed.write_batch(values, definitions, repetitions).unwrap();
            column.close().unwrap();
        }
        group.close().unwrap();
    }
    writer.into_inner().unwrap()
}

fn read(file: Vec<u8>) -> Result<Table, TableError> {
    crate::read(Cursor::new(file), &TableLayout::default())
}

fn records(table: Table) -> Value {
    let record = |row: crate::Row| {
        let cells = row.cells.into_iter();
        Value::from_iter(cells.map(|(name, cell)| (name.to_string(), cell)))
    };
    table.rows().map(Result::unwrap).map(record).collect()
}

/// Reads a value from a field like `int32 v (DATE)`. Returns the cell, and whether it caused a
/// warning.
fn cell<T: DataType>(field: &str, value: impl Into<T::T>) -> (Value, bool) {
    let fields = format!("required {field};");
    let table = read(file::<T>(&fields, &[(&[value.into()], &[], &[])], 1)).unwrap();
    assert!(table.first[0].is_typed);
    (
        table.first[0].cells[0].1.clone(),
        !table.left_out.is_empty(),
    )
}

#[test]
fn integers_mean_what_their_type_says() {
    for (kind, number, expected) in [
        ("DATE", 20_648, json!("2026-07-14")),
        ("DATE", i32::MAX, json!("infinity")),
        ("DATE", -i32::MAX, json!("-infinity")),
        ("TIME_MILLIS", 29_400_500, json!("08:10:00.5")),
        ("UINT_32", -1, json!(4_294_967_295_u32)),
        ("DECIMAL(9,3)", -1_250, json!(-1.25)),
        ("DECIMAL(9,3)", 5, json!(0.005)),
        ("DECIMAL(9,2)", 0, json!(0)),
    ] {
        let field = format!("int32 v ({kind})");
        assert_eq!(cell::<Int32Type>(&field, number), (expected, false));
    }
    for (kind, number, expected, is_noted) in [
        (
            "INT_64",
            (1 << 53) - 1,
            json!(9_007_199_254_740_991_i64),
            false,
        ),
        ("INT_64", (1 << 53) + 1, json!("9007199254740993"), true),
        ("UINT_64", -1, json!("18446744073709551615"), true),
        (
            "TIMESTAMP(MICROS,false)",
            29_400_000_000,
            json!("1970-01-01T08:10:00Z"),
            false,
        ),
        (
            "TIMESTAMP(NANOS,true)",
            1,
            json!("1970-01-01T00:00:00.000000001Z"),
            false,
        ),
        (
            "TIMESTAMP_MILLIS",
            253_402_214_400_000,
            json!("9999-12-31"),
            false,
        ),
        ("TIMESTAMP_MICROS", i64::MAX, json!("infinity"), false),
        (
            "DECIMAL(18,18)",
            333_333_333_333_333_333,
            json!(1.0 / 3.0),
            true,
        ),
    ] {
        let field = format!("int64 v ({kind})");
        assert_eq!(cell::<Int64Type>(&field, number), (expected, is_noted));
    }
    let mut noon = Int96::new();
    noon.set_data(7, 0, 2_440_589);
    let expected = "1970-01-02T00:00:00.000000007Z";
    assert_eq!(cell::<Int96Type>("int96 v", noon).0, expected);
}

#[test]
fn bytes_mean_what_their_type_says() {
    let fixed = |kind: &str, bytes: &[u8]| {
        let field = format!("fixed_len_byte_array({}) v ({kind})", bytes.len());
        cell::<FixedLenByteArrayType>(&field, bytes.to_vec()).0
    };
    assert_eq!(fixed("DECIMAL(38,0)", &42_i128.to_be_bytes()), 42);
    let long = (-(10_i128.pow(30)) - 10).to_be_bytes();
    assert_eq!(
        fixed("DECIMAL(38,2)", &long),
        "-10000000000000000000000000000.1"
    );
    let id = 0x123e4567_e89b_12d3_a456_426614174000_u128.to_be_bytes();
    assert_eq!(fixed("UUID", &id), "123e4567-e89b-12d3-a456-426614174000");
    assert_eq!(
        fixed("INTERVAL", &[1, 0, 0, 0, 3, 0, 0, 0, 5, 0, 0, 0]),
        "P1M3DT0.005S"
    );
    assert_eq!(fixed("FLOAT16", &[0, 0xc1]), -2.5);
    let plain = |bytes: &[u8]| cell::<ByteArrayType>("binary v", bytes.to_vec());
    assert_eq!(plain(b"3.0"), (json!("3.0"), false));
    assert_eq!(plain(b"\x00\xff"), (json!("0x00ff"), true));
}

#[test]
fn a_short_float_is_the_number_that_was_written() {
    assert_eq!(cell::<FloatType>("float v", 2.4_f32).0, 2.4);
    assert_eq!(cell::<FloatType>("float v", f32::NAN).0, "NaN");
    assert_eq!(cell::<FloatType>("float v", f32::NEG_INFINITY).0, "-inf");
}

#[test]
fn durations_of_arrow_keep_their_unit_under_brotli() {
    // Written by pyarrow.
    let table = read(include_bytes!("../../samples/durations.parquet").to_vec()).unwrap();
    let expected = json!([{"name": "a", "took": "PT1H30M", "count": 5400}]);
    assert_eq!(records(table), expected);
}

fn nested(groups: usize) -> Vec<u8> {
    let fields = "optional group l (LIST) { repeated group list { optional int32 element; } }
        optional group m (MAP) { repeated group key_value {
            required int32 key; optional int32 value; } }
        required group s { repeated int32 old; }";
    let columns: [Entries<'_, i32>; 4] = [
        (&[1, 2], &[3, 2, 3, 0], &[0, 1, 1, 0]),
        (&[7, 8], &[1, 2, 2], &[0, 0, 1]),
        (&[70], &[1, 3, 2], &[0, 0, 1]),
        (&[4, 5], &[1, 1, 0], &[0, 1, 0]),
    ];
    file::<Int32Type>(fields, &columns, groups)
}

#[test]
fn nested_values_are_put_together_in_every_row_group() {
    let first = json!({"l": [1, null, 2], "s.old": [4, 5]});
    let second = json!({"l": null, "m.7": 70, "m.8": null, "s.old": []});
    let expected = json!([first, second, first, second]);
    assert_eq!(records(read(nested(2)).unwrap()), expected);
}

#[test]
fn a_stream_may_be_longer_than_what_is_kept_in_memory() {
    let mut file = nested(1);
    let footer = u32::from_le_bytes(*file[..file.len() - 4].last_chunk().unwrap());
    let gap = file.len() - 8 - footer as usize;
    file.splice(gap..gap, vec![0; super::SPOOL_MEMORY_BYTES]);
    assert_eq!(read(file).unwrap().rows().count(), 2);
}

#[test]
fn a_row_that_is_too_large_costs_no_other() {
    let text = [parquet::data_type::ByteArray::from(vec![b'x'; 1 << 20])];
    let values = [&vec![text[0].clone(); 17][..], &text].concat();
    let repetitions = [&[0][..], &[1; 16], &[0]].concat();
    let column = (&values[..], &[1; 18][..], &repetitions[..]);
    let table = read(file::<ByteArrayType>("repeated binary v;", &[column], 1)).unwrap();
    let faults: Vec<_> = table.first.iter().map(|row| row.fault.is_some()).collect();
    assert_eq!(faults, [true, false]);
}

#[test]
fn a_file_that_cannot_be_read_is_refused_with_the_cause() {
    let why = |file: &[u8]| read(file.to_vec()).unwrap_err().to_string();
    let file = nested(1);
    assert!(why(&file[..file.len() - 1]).contains("file truncated"));
    assert!(why(b"PARE\x15\0\x15\x18\0\0\0\0PARE").contains("encrypted"));
    // The first page says that it unpacks to 2 GiB.
    let mut large = file;
    large[7..14].copy_from_slice(b"\xfe\xff\xff\xff\x0f\x15\x02");
    assert!(why(&large).contains("more than 1024 MiB"));
    assert_eq!(
        read(b"PARENT,CHILD\na,b\n".to_vec()).unwrap().columns.len(),
        2
    );
}

#[test]
fn no_damaged_byte_makes_the_reader_panic() {
    let file = nested(1);
    let is_refused = |place: &usize| {
        let mut file = file.clone();
        file[*place] ^= 0x81;
        read(file).is_err()
    };
    assert!((4..file.len()).filter(is_refused).count() > 100);
}

/// Builds a file with the numbers 7 and 8, whose column metadata is altered by `change`.
fn misdescribed(writer: &str, change: fn(ColumnChunkMetaData) -> ColumnChunkMetaData) -> Vec<u8> {
    let schema = parse_message_type("message m { required int32 v; }").unwrap();
    let settings = WriterProperties::builder().set_created_by(writer.to_owned());
    let file = SerializedFileWriter::new(Vec::new(), schema.into(), settings.build().into());
    let mut file = file.unwrap();
    let mut group = file.next_row_group().unwrap();
    let mut column = group.next_column().unwrap().unwrap();
    let typed = column.typed::<Int32Type>();
    typed.write_batch(&[7, 8], None, None).unwrap();
    column.close().unwrap();
    group.close().unwrap();
    let mut file = file.into_inner().unwrap();
    let footer = ParquetMetaDataReader::new().parse_and_finish(&bytes::Bytes::from(file.clone()));
    let mut footer = footer.unwrap().into_builder();
    let mut groups = footer.take_row_groups();
    groups[0].columns_mut()[0] = change(groups[0].column(0).clone());
    let footer = footer.set_row_groups(groups).build();
    ParquetMetaDataWriter::new(&mut file, &footer)
        .finish()
        .unwrap();
    file
}

#[test]
fn known_faults_of_writers_are_read() {
    let expected = json!([{"v": 7}, {"v": 8}]);
    let at_zero = misdescribed("parquet-mr version 1.12.0", |chunk| {
        let chunk = chunk.into_builder().set_data_page_offset(4);
        chunk.set_dictionary_page_offset(Some(0)).build().unwrap()
    });
    assert_eq!(records(read(at_zero).unwrap()), expected);
    let short = |writer| {
        misdescribed(writer, |chunk| {
            let bytes = chunk.compressed_size() - 14;
            let chunk = chunk.into_builder().set_total_compressed_size(bytes);
            chunk.build().unwrap()
        })
    };
    for writer in ["parquet-mr", "parquet-mr version 1.2.8 (build 0)"] {
        assert_eq!(records(read(short(writer)).unwrap()), expected);
    }
    assert!(read(short("parquet-mr version 1.12.0")).is_err());
}
