//! `spec.data`: which storage of services matters.

use crate::decoding::decode::Value;
use crate::schema;

/// What the operator knows about the storage of services.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Data {
    /// The services, volumes and paths whose content may be lost.
    pub disposable: Vec<String>,
}

/// Decodes `spec.data`.
pub(crate) fn decode(value: &Value<'_>) -> Option<Data> {
    let mut fields = value.fields(&schema::DATA)?;
    let disposable = fields.take("disposable").map(|value| value.texts());
    fields.finish();
    Some(Data {
        disposable: disposable.unwrap_or_default(),
    })
}
