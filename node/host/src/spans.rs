//! Writes the spans of traced SQL statements into the node's file `spans.ndjson`, one line of JSON for each.
//!
//! A collector reads that file, so the node itself talks to no tracing server.

use crate::lines::Lines;
use serde_json::{Map, Value};
use std::time::{SystemTime, UNIX_EPOCH};
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing_subscriber::layer::{Context, Layer};
use tracing_subscriber::registry::LookupSpan;

/// The target of the spans that are written.
pub const TARGET: &str = "plait::trace";

pub struct SpanFile(pub Lines);

#[derive(Default)]
struct Fields(Map<String, Value>);

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn std::fmt::Debug) {
        self.record_str(field, &format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.insert(field.name().to_owned(), value.into());
    }
}

fn now_us() -> Value {
    (SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_micros() as u64).into()
}

impl<S: tracing::Subscriber + for<'a> LookupSpan<'a>> Layer<S> for SpanFile {
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let Some(span) = context.span(id) else { return };
        let mut fields = Fields::default();
        attributes.record(&mut fields);
        fields.0.insert("from_us".to_owned(), now_us());
        span.extensions_mut().insert(fields);
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, context: Context<'_, S>) {
        let Some(span) = context.span(id) else { return };
        if let Some(fields) = span.extensions_mut().get_mut::<Fields>() {
            values.record(fields);
        }
    }

    fn on_close(&self, id: Id, context: Context<'_, S>) {
        let Some(span) = context.span(&id) else { return };
        if let Some(Fields(mut fields)) = span.extensions_mut().remove::<Fields>() {
            fields.insert("to_us".to_owned(), now_us());
            self.0.span(Value::Object(fields).to_string());
        }
    }
}
