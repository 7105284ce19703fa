//! Asks an embeddings service by the rules of [`api_types::embedding`]. Python sends the requests.

use api_types::embedding::{
    PATIENCE_OF_CALLS, PATIENCE_OF_JOBS, RECOVERY_OF_JOBS, ServiceCaller, ServiceFailure,
    ServiceLink, ServiceResponse,
};
use model::record::Vector;
use pyo3::exceptions::{PyConnectionError, PyValueError};
use pyo3::prelude::*;
use std::cell::Cell;
use std::time::Duration;

/// A response, as `embedders.py` returns it.
#[derive(FromPyObject)]
struct PythonResponse {
    status: u16,
    retry_after: Option<String>,
    retry_after_ms: Option<String>,
    body: Vec<u8>,
}

/// A Python function that pauses, and then posts. Python pauses, so that Ctrl-C interrupts it.
struct PythonLink<'py> {
    post: Bound<'py, PyAny>,
    next_pause: Cell<Duration>,
}

impl ServiceLink for PythonLink<'_> {
    type Fault = PyErr;

    fn post(&self, body: &str, timeout: Duration) -> PyResult<ServiceResponse> {
        let pause = self.next_pause.take().as_secs_f64();
        let sent = self.post.call1((body, timeout.as_secs_f64(), pause))?;
        let response: PythonResponse = sent.extract()?;
        Ok(ServiceResponse {
            status: response.status,
            retry_after: response.retry_after,
            retry_after_ms: response.retry_after_ms,
            body: response.body,
        })
    }

    fn is_final(&self, fault: &PyErr) -> bool {
        !fault.is_instance_of::<PyConnectionError>(self.post.py())
    }

    fn pause(&self, time: Duration) {
        self.next_pause.set(time);
    }
}

/// The result of [`embed_texts`].
#[derive(IntoPyObject)]
pub(crate) struct PythonVectors {
    vectors: Vec<VectorOrRefusal>,
    failure: Option<PyErr>,
}

#[derive(IntoPyObject)]
enum VectorOrRefusal {
    Vector(Vec<f32>),
    Refusal(PyErr),
}

/// Embeds as many of the texts as the service takes.
#[pyfunction]
pub(crate) fn embed_texts(
    post: Bound<'_, PyAny>,
    model: &str,
    texts: Vec<String>,
    timeout: Duration,
    is_job: bool,
) -> PythonVectors {
    let next_pause = Cell::default();
    let caller = ServiceCaller {
        link: &PythonLink { post, next_pause },
        model,
        timeout,
        patience: match is_job {
            true => PATIENCE_OF_JOBS,
            false => PATIENCE_OF_CALLS,
        },
        recovery: RECOVERY_OF_JOBS,
    };
    let outcome = |it: Result<Vector, _>| match it {
        Ok(vector) => VectorOrRefusal::Vector(vector.as_slice().to_vec()),
        Err(failure) => VectorOrRefusal::Refusal(raised(failure)),
    };
    if let ([text], false) = (texts.as_slice(), is_job) {
        return PythonVectors {
            vectors: vec![outcome(caller.embed(text))],
            failure: None,
        };
    }
    let done = caller.embed_each(&Vec::from_iter(texts.iter().map(String::as_str)));
    PythonVectors {
        vectors: done.vectors.into_iter().map(outcome).collect(),
        failure: done.failure.map(raised),
    }
}

fn raised(failure: ServiceFailure<PyErr>) -> PyErr {
    match failure {
        ServiceFailure::Link(error) => error,
        ServiceFailure::Refused { .. } | ServiceFailure::Malformed(_) => {
            PyValueError::new_err(failure.to_string())
        }
    }
}
