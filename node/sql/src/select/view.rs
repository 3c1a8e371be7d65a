//! Views: stored queries. A view's name in a statement is replaced by its query.
//!
//! A view is a table in the catalogue that has a query and no rows. Its columns are fixed when it is created.
//! If the underlying tables no longer match the query, using the view fails with error 1356.
//! Invariant: the query is planned for each statement, in the snapshot of that statement. The nesting of
//! views is limited, so a view that refers to itself is refused.
//! Not here: writing through a view (refused with 1288 and 1471).

use crate::ddl::refuse;
use crate::parse::text;
use crate::select::compound::Union;
use crate::select::{Place, compound};
use plait_store::{Error, TableInfo};

/// Maximum nesting of views. Default 16; more is refused with `TooLarge`.
const DEPTH_MAX: u32 = 16;

/// The plan of a view's query.
pub fn expanded(info: &TableInfo, place: Place<'_>) -> Result<Union, Error> {
    let query = info.def.query.as_deref().expect("the caller looked");
    let depth = place.vars.views.get();
    if depth >= DEPTH_MAX {
        let (got, max) = (u64::from(depth) + 1, u64::from(DEPTH_MAX));
        return Err(Error::TooLarge { what: "the depth of views in views", got, max });
    }
    place.vars.views.set(depth + 1);
    let union = text::query(query).and_then(|query| {
        let tree = compound::query(query, &[], &None)?;
        let columns: Vec<String> = info.def.columns.iter().map(|column| column.name.clone()).collect();
        Union::new(&[(tree, false)], &columns, Place { outer: None, ..place })
    });
    place.vars.views.set(depth);
    union.map_err(|error| match error {
        Error::NoTable { .. } | Error::NoColumn { .. } | Error::Sql { code: 1353, .. } => {
            let (home, name) = (&place.vars.home, info.name());
            let message = format!(
                "View '{home}.{name}' references invalid table(s) or column(s) or function(s) or \
                 definer/invoker of view lack rights to use them"
            );
            refuse(1356, "HY000", message)
        }
        error => error,
    })
}

/// Refuses to write to a view.
pub fn writable(info: &TableInfo, what: &str) -> Result<(), Error> {
    match (info.is_view(), what) {
        (false, _) => Ok(()),
        (true, "INSERT") => {
            let message = format!("The target table {} of the INSERT is not insertable-into", info.name());
            Err(refuse(1471, "HY000", message))
        }
        (true, _) => {
            let message = format!("The target table {} of the {what} is not updatable", info.name());
            Err(refuse(1288, "HY000", message))
        }
    }
}
