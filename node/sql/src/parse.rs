//! SQL text: its tokens, the parser's dialect, and the trees from which statements are planned.

pub(crate) mod bulk;
pub(crate) mod dialect;
mod escapes;
pub(crate) mod plans;
pub(crate) mod text;
pub(crate) mod tree;
