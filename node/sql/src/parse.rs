//! SQL text: its tokens, the grammar of commands, and the trees from which statements are planned.

pub(crate) mod alter;
mod blocks;
pub(crate) mod bulk;
pub(crate) mod column;
pub(crate) mod command;
pub(crate) mod complete;
pub(crate) mod cursor;
pub(crate) mod delimited;
pub(crate) mod dialect;
mod escapes;
pub(crate) mod expression;
pub(crate) mod forms;
mod items;
mod joins;
pub(crate) mod load;
pub(crate) mod name;
pub(crate) mod program;
pub(crate) mod rows;
pub(crate) mod set;
pub(crate) mod show;
mod source;
pub(crate) mod stored;
pub(crate) mod syntax;
pub(crate) mod table;
pub(crate) mod text;
pub(crate) mod types;
pub(crate) mod users;
