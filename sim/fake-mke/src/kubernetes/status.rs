//! `Status` responses, with the reasons and messages of the real API server.

use serde_json::{Map, Value, json};

use crate::http::Answer;

/// An error response.
#[derive(Debug)]
pub(super) struct Failure {
    code: u16,
    reason: &'static str,
    message: String,
    details: Map<String, Value>,
}

/// A machine-readable entry of `details.causes`.
pub(super) struct Cause<'a> {
    pub(super) reason: &'a str,
    pub(super) message: String,
    pub(super) field: Option<&'a str>,
}

impl Failure {
    fn new(code: u16, reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            code,
            reason,
            message: message.into(),
            details: Map::new(),
        }
    }

    fn about(mut self, kind: &str, name: &str) -> Self {
        self.details.insert("name".to_owned(), json!(name));
        self.details.insert("kind".to_owned(), json!(kind));
        self
    }

    pub(super) fn bad_request(message: impl Into<String>) -> Self {
        Self::new(400, "BadRequest", message)
    }

    pub(super) fn not_found(kind: &str, name: &str) -> Self {
        Self::new(404, "NotFound", format!("{kind} \"{name}\" not found")).about(kind, name)
    }

    pub(super) fn forbidden(kind: &str, name: &str, why: &str) -> Self {
        let message = format!("{kind} \"{name}\" is forbidden: {why}");
        Self::new(403, "Forbidden", message).about(kind, name)
    }

    /// The client has seen an older version of the object.
    pub(super) fn conflict(kind: &str, name: &str) -> Self {
        let message = format!(
            "Operation cannot be fulfilled on {kind} \"{name}\": the object has been modified; \
             please apply your changes to the latest version and try again"
        );
        Self::new(409, "Conflict", message).about(kind, name)
    }

    pub(super) fn media_type(accepted: &[&str]) -> Self {
        let accepted = accepted.join(", ");
        let message = format!(
            "the body of the request was in an unknown format - accepted media types include: \
             {accepted}"
        );
        Self::new(415, "UnsupportedMediaType", message)
    }

    pub(super) fn too_many_requests(message: &str) -> Self {
        Self::new(429, "TooManyRequests", message)
    }

    /// Reports a feature of the real API server that the fake lacks.
    pub(super) fn not_simulated(what: &str) -> Self {
        Self::new(501, "NotSimulated", format!("not simulated: {what}"))
    }

    pub(super) fn because(mut self, cause: &Cause<'_>) -> Self {
        let mut document = json!({ "reason": cause.reason, "message": cause.message });
        if let Some(field) = cause.field {
            document["field"] = json!(field);
        }
        self.details.insert("causes".to_owned(), json!([document]));
        self
    }

    /// Tells the client when to try again, in the body and in a header.
    pub(super) fn retry_after(mut self, seconds: u32) -> Self {
        let name = "retryAfterSeconds".to_owned();
        self.details.insert(name, json!(seconds));
        self
    }
}

impl From<Failure> for Answer {
    fn from(failure: Failure) -> Self {
        let after = failure.details.get("retryAfterSeconds");
        let after = after.and_then(Value::as_u64);
        let mut status = json!({
            "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
            "message": failure.message, "reason": failure.reason, "code": failure.code,
        });
        if !failure.details.is_empty() {
            status["details"] = Value::Object(failure.details);
        }
        Self {
            retry_after: after,
            ..Self::json(failure.code, &status)
        }
    }
}

/// Returns a `Status` response that reports success.
pub(super) fn success(code: u16) -> Answer {
    let status = json!({
        "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "code": code,
    });
    Answer::json(code, &status)
}
