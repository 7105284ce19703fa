//! Bulk writes: one record per request line, and one result per response line, in the same order.
//!
//! Lines are gathered into batches, a bounded number of batches is under way at once, and the body
//! is read no faster than they are stored. Memory is bounded by `batch_bytes_max` times
//! `batches_in_flight_max`, plus the buffer of [`results`].

use super::App;
use super::body::{self, BodyPieces, NDJSON};
use super::describe::{EnvelopeLines, LineResult, StreamProblems};
use super::results::{self, LineResults, ResultStart};
use crate::database::{SubmitError, SubmitTerms, WriteReceipt};
use crate::problem::{Problem, RequestFault};
use crate::query::{QueryParameters, UploadQuery, declared};
use crate::settings::ApiSettings;
use api_types::export::ExportNotice;
use api_types::json::{is_cell_line, parse_cell, parse_envelope};
use api_types::write_tokens::JoinedTokens;
use api_types::{ERASED_HEADER, ErasedMatch, ORDER_HEADER, ORDER_LINES};
use axum::body::{Body, Bytes};
use axum::extract::RawQuery;
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use model::{Assertion, Envelope, InputRefusal, RefusalCode};
use std::collections::BTreeSet;
use std::io::BufRead;
use std::time::Duration;

/// A client that pauses this long in the middle of its request is assumed to be waiting for
/// results.
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// Checking a cell line costs as much as checking its whole claim. Beyond this size, the claim
/// counts towards the client's limit on bytes again for each cell line.
const FREE_ROW_BYTES: usize = 2_048;

/// Store many records of any kind.
///
/// The request has one envelope per line, including `kind`. The response has one result per line,
/// in the same order; blank lines are skipped. A refused line does not affect the others. If no
/// line can be stored at the moment, the response is that of a single write: 503 or 507.
///
/// **Rows.** After a claim with one author, a line may be an array of a predicate, an object and a
/// signature. It stands for that claim with these three replaced.
///
/// **When the response begins.** A request with a `Content-Length` is answered once it has fully
/// arrived, so it works with any client and load balancer. A request without one is a stream:
/// results flow back while lines are still being sent, starting within a second, and the node stops
/// reading from a client that does not read them. `answer` overrides this choice. A client that
/// pauses for two seconds, or has more results waiting than `http.results_bytes_max`, gets them
/// early in any case.
///
/// **Exports and imports.** The notices of an export are skipped like blank lines. With the header
/// `stemedb-order: lines`, records are accepted in the order of their lines, which is slower. With
/// `stemedb-erased-subjects: refuse`, records about a subject that an operator has erased are
/// refused, except the retractions of stored records: their `code` is `erased_subject`, and their
/// `detail` the subject. So are claims of a value that was erased in their cell, with the code
/// `erased`.
/// `refuse-same-type` does not take a text for the number or boolean that is printed like it.
#[utoipa::path(
    post, path = "/v1/records", tag = "write",
    params(UploadQuery),
    request_body(
        content = EnvelopeLines,
        content_type = "application/x-ndjson",
        description = "One envelope per line."
    ),
    responses(
        (
            status = 200,
            description = "One `LineResult` per line.",
            body = String,
            content_type = "application/x-ndjson"
        ),
        StreamProblems,
    ),
)]
pub(crate) async fn records(
    app: App,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, RequestFault> {
    let parameters = QueryParameters::parse(query.as_deref(), UploadQuery::NAMES)?;
    let dry_run = parameters.is_wanted(declared::DRY_RUN)?;
    let begins = parameters.value(declared::ANSWER, ResultStart::parse)?;
    let begins = begins.unwrap_or_else(|| ResultStart::of_request(&headers));
    let terms = SubmitTerms {
        ack: super::write::ack(&parameters)?,
        dry_run,
        refuses_erased: one_of(
            &headers,
            ERASED_HEADER,
            &ErasedMatch::ALL,
            ErasedMatch::as_str,
        )?,
    };
    body::check_media_type(&headers, NDJSON)?;
    app.database()?.must_write()?;
    let batches_max = match one_of(&headers, ORDER_HEADER, &[ORDER_LINES], |it| it)? {
        Some(_) => 1,
        None => app.settings.batches_in_flight_max.max(1),
    };
    let batches = stream::unfold(
        BodyLines::new(app.clone(), BodyPieces::of(&headers, body)?),
        async |mut lines| {
            let batch = lines.batch().await?;
            Some((batch, lines))
        },
    );
    let submitting = app.clone();
    let mut tokens = JoinedTokens::default();
    let results = batches
        .map(move |batch| submit(submitting.clone(), batch, terms))
        .buffered(batches_max)
        .map(move |mut answered| {
            answered.keep_last_token(&mut tokens);
            print(answered)
        });
    let answer = results::answer(&app, begins, results).await?;
    let media_type = HeaderValue::from_static("application/x-ndjson");
    Ok(([(header::CONTENT_TYPE, media_type)], answer).into_response())
}

/// Reads the header `name`, whose value must be the `word` of one of the `choices`.
fn one_of<T: Copy>(
    headers: &HeaderMap,
    name: &'static str,
    choices: &[T],
    word: fn(T) -> &'static str,
) -> Result<Option<T>, RequestFault> {
    let read = |found: &HeaderValue| {
        let chosen = choices.iter().copied().find(|it| found == word(*it));
        chosen.ok_or_else(|| {
            let words = Vec::from_iter(choices.iter().map(|it| format!("`{}`", word(*it))));
            let refusal = InputRefusal::new(RefusalCode::UnknownValue, name, words.join(" or "));
            RequestFault::Parameter(refusal)
        })
    };
    headers.get(name).map(read).transpose()
}

/// Lines that are submitted together, each with its number and its envelope or error. An empty
/// batch signals that the client has paused.
#[derive(Default)]
struct LineBatch {
    lines: Vec<(u64, Option<Problem>)>,
    envelopes: Vec<Envelope>,
    bytes: usize,
    /// The bytes that cell lines take over from large claims.
    implied_bytes: usize,
}

impl LineBatch {
    fn refuse(&mut self, number: u64, fault: RequestFault) {
        self.lines.push((number, Some(fault.into())));
    }

    fn is_full(&self, settings: &ApiSettings) -> bool {
        self.lines.len() >= settings.batch_lines_max || self.bytes >= settings.batch_bytes_max
    }
}

/// A [`LineBatch`] with a write result in place of each envelope.
struct AnsweredBatch {
    lines: Vec<(u64, Option<Problem>)>,
    answers: Vec<Result<WriteReceipt, SubmitError>>,
}

impl AnsweredBatch {
    /// Merges the write tokens of this batch and all `earlier` ones into the last receipt, and
    /// removes them from the others.
    fn keep_last_token(&mut self, earlier: &mut JoinedTokens) {
        let receipts = self.answers.iter_mut().flatten();
        for token in receipts
            .filter_map(|receipt| receipt.token.take())
            .collect::<BTreeSet<_>>()
        {
            earlier.add(&token).ok(); // a token from the database is always valid
        }
        if let Some(last) = self.answers.iter_mut().flatten().next_back() {
            last.token = (!earlier.is_empty()).then(|| earlier.to_string().into());
        }
    }
}

async fn submit(app: App, batch: LineBatch, terms: SubmitTerms) -> AnsweredBatch {
    let answers = match batch.envelopes.is_empty() {
        true => Vec::new(),
        false => app.submit(batch.envelopes, terms).await.unwrap_or_default(),
    };
    let lines = batch.lines;
    AnsweredBatch { lines, answers }
}

fn print(batch: AnsweredBatch) -> LineResults {
    let mut answers = batch.answers.into_iter();
    let mut results = LineResults::default();
    let mut out = Vec::with_capacity(batch.lines.len() * 192);
    for (number, problem) in batch.lines {
        let result = match problem {
            Some(problem) => {
                results.is_settled = true;
                LineResult::refused(number, &problem)
            }
            None => {
                let answer = answers.next().unwrap_or(Err(SubmitError::Fault));
                match &answer {
                    Err(error) if error.passes() => results.failure = Some(error.clone()),
                    _ => results.is_settled = true,
                }
                line_result(number, answer)
            }
        };
        // Serialising plain values cannot fail. If it did, the client would notice the missing
        // line.
        if serde_json::to_writer(&mut out, &result).is_ok() {
            out.push(b'\n');
        }
    }
    results.lines = out.into();
    results
}

fn line_result(number: u64, result: Result<WriteReceipt, SubmitError>) -> LineResult {
    match result {
        Ok(receipt) => LineResult::taken(number, receipt.into()),
        Err(error) if error.passes() => LineResult::failed(number, &error.into()),
        Err(error) => LineResult::refused(number, &error.into()),
    }
}

/// The lines of a body, as they arrive.
struct BodyLines {
    app: App,
    body: BodyPieces,
    /// The unread part of the latest chunk.
    piece: Bytes,
    /// The beginning of a line whose end has not arrived.
    partial: Vec<u8>,
    /// Whether the partial line is already too long, in which case it is discarded.
    overlong: bool,
    number: u64,
    ended: bool,
    /// Whether the client has paused before. Only the first pause is signalled.
    paused: bool,
    /// The row that a cell line would continue; `None` unless the last line in full was a claim.
    row: Option<UploadedRow>,
}

/// The first claim of a row, and the length of its line.
struct UploadedRow {
    first: Assertion,
    bytes: usize,
}

impl UploadedRow {
    /// The row that begins with `envelope`; `None` unless that is a claim with one author.
    fn of(envelope: &Envelope, line: &[u8]) -> Option<Self> {
        let claim = envelope.body().assertion()?;
        (envelope.signatures().len() == 1).then(|| Self {
            first: claim.clone(),
            bytes: line.len(),
        })
    }
}

impl BodyLines {
    fn new(app: App, body: BodyPieces) -> Self {
        Self {
            app,
            body,
            piece: Bytes::new(),
            partial: Vec::new(),
            overlong: false,
            number: 0,
            ended: false,
            paused: false,
            row: None,
        }
    }

    /// Returns the next batch once it is full or `batch_linger_ms` has passed. Returns an empty
    /// batch at the client's first pause, and `None` at the end of the body.
    async fn batch(&mut self) -> Option<LineBatch> {
        let mut batch = LineBatch::default();
        let app = self.app.clone();
        let linger = Duration::from_millis(app.settings.batch_linger_ms);
        let mut deadline = None;
        loop {
            self.take_lines(&mut batch);
            if self.ended || batch.is_full(&app.settings) {
                break;
            }
            let piece = self.body.next(&app);
            let piece = if batch.lines.is_empty() && self.paused {
                piece.await
            } else if batch.lines.is_empty() {
                let Ok(piece) = tokio::time::timeout(PAUSE_MAX, piece).await else {
                    self.paused = true;
                    return Some(batch);
                };
                piece
            } else {
                let until = *deadline.get_or_insert_with(|| tokio::time::Instant::now() + linger);
                let Ok(piece) = tokio::time::timeout_at(until, piece).await else {
                    break;
                };
                piece
            };
            match piece {
                Ok(Some(piece)) => self.piece = piece,
                Ok(None) => self.end(&mut batch),
                Err(fault) => self.break_off(&mut batch, fault),
            }
        }
        app.charge(batch.implied_bytes).await;
        (!batch.lines.is_empty()).then_some(batch)
    }

    /// Moves complete lines from the current chunk to the batch, until the chunk is empty or the
    /// batch is full.
    fn take_lines(&mut self, batch: &mut LineBatch) {
        while !batch.is_full(&self.app.settings) && !self.piece.is_empty() {
            let end = line_end(&self.piece);
            let bytes = self.piece.split_to(end.unwrap_or(self.piece.len()));
            match end {
                Some(_) if self.partial.is_empty() && !self.overlong => self.line(&bytes, batch),
                Some(_) => {
                    self.keep(&bytes);
                    self.partial_line(batch);
                }
                None => self.keep(&bytes),
            }
        }
    }

    /// Keeps the beginning of a line, unless it is too long already.
    fn keep(&mut self, bytes: &[u8]) {
        self.overlong |=
            self.partial.len() + bytes.trim_ascii_end().len() > self.app.settings.line_bytes_max;
        if self.overlong {
            self.partial = Vec::new();
        } else {
            self.partial.extend_from_slice(bytes);
        }
    }

    fn partial_line(&mut self, batch: &mut LineBatch) {
        let line = std::mem::take(&mut self.partial);
        if std::mem::take(&mut self.overlong) {
            self.number += 1;
            self.refuse_overlong(batch);
        } else {
            self.line(&line, batch);
        }
    }

    /// Parses one complete line, and adds it to the batch.
    fn line(&mut self, line: &[u8], batch: &mut LineBatch) {
        self.number += 1;
        let line = line.trim_ascii();
        if line.is_empty() || ExportNotice::is_in(line) {
            return;
        }
        if line.len() > self.app.settings.line_bytes_max {
            return self.refuse_overlong(batch);
        }
        batch.bytes += line.len();
        let envelope = match (is_cell_line(line), &self.row) {
            (true, Some(row)) => {
                batch.bytes += row.bytes;
                batch.implied_bytes += row.bytes.saturating_sub(FREE_ROW_BYTES);
                parse_cell(line, &row.first)
            }
            (true, None) => Err(InputRefusal::new(
                RefusalCode::WrongType,
                "body",
                "an object; an array may only follow a well-formed claim with one author",
            )),
            (false, _) => {
                let envelope = parse_envelope(line, None);
                self.row = (envelope.as_ref().ok()).and_then(|it| UploadedRow::of(it, line));
                envelope
            }
        };
        match envelope {
            Ok(envelope) => {
                batch.lines.push((self.number, None));
                batch.envelopes.push(envelope);
            }
            Err(refusal) => batch.refuse(self.number, RequestFault::Body(refusal)),
        }
    }

    fn refuse_overlong(&mut self, batch: &mut LineBatch) {
        self.row = None;
        let fault = body::too_large(self.app.settings.line_bytes_max);
        batch.refuse(self.number, fault);
    }

    /// Handles the end of the body. The last line needs no newline.
    fn end(&mut self, batch: &mut LineBatch) {
        self.ended = true;
        if self.overlong || !self.partial.is_empty() {
            self.partial_line(batch);
        }
    }

    /// Handles an interrupted body, refusing the incomplete last line.
    fn break_off(&mut self, batch: &mut LineBatch, fault: RequestFault) {
        self.ended = true;
        batch.refuse(self.number + 1, fault);
    }
}

/// Returns the offset just after the first newline in `bytes`.
fn line_end(bytes: &[u8]) -> Option<usize> {
    let mut rest = bytes;
    let end = rest.skip_until(b'\n').ok()?;
    bytes.get(..end)?.ends_with(b"\n").then_some(end)
}
