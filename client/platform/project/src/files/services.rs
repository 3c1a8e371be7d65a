//! Reads `services.yaml`, and the application's relationships to its services.

use super::Files;
use crate::yaml::{Entry, Node};
use plait_control::fail::{Res, nearest};
use plait_site::cloud::{Endpoint, Relationship};
use plait_site::description::Service;

/// What stands for a type of service.
fn endpoint(kind: &str) -> Option<Endpoint> {
    Some(match kind {
        "mysql" | "mariadb" | "oracle-mysql" => Endpoint::Sql,
        "mariadb-replica" => Endpoint::SqlReader,
        "redis" | "redis-persistent" | "valkey" | "valkey-persistent" => Endpoint::Cache,
        "opensearch" | "elasticsearch" | "elasticsearch-enterprise" => Endpoint::Search,
        "rabbitmq" => Endpoint::Queue,
        _ => return None,
    })
}

/// Adds the relationship `NAME-slave`, through which Magento reads.
pub fn add_reader(files: &mut Files, name: &str) {
    let all = &mut files.cloud.relationships;
    if let Some(mut reader) = all.get(name).cloned() {
        reader.endpoint = match reader.endpoint {
            Endpoint::Sql => Endpoint::SqlReader,
            Endpoint::Cache => Endpoint::CacheReplica,
            other => other,
        };
        all.entry(format!("{name}-slave")).or_insert(reader);
    }
}

pub fn read(app: &Node, services: &Node, files: &mut Files) -> Res<()> {
    for Entry { key, value, .. } in services.entries()? {
        value.need("type")?.text()?;
        let mut settings = value.json();
        settings.sort_all_objects();
        files.cloud.services.insert(key.clone(), settings.to_string());
    }
    for Entry { key, at, value } in app.under("relationships")? {
        let (name, way) = match value.is_text() {
            true => value.text()?.split_once(':').unwrap_or((value.text()?, "")),
            false => (
                value.read("service", Node::text)?.unwrap_or(key),
                value.read("endpoint", Node::text)?.unwrap_or(""),
            ),
        };
        let all = services.entries()?;
        let Some(service) = all.iter().find(|service| service.key == name) else {
            let near = nearest(name, all.iter().map(|service| service.key.as_str()));
            let hint = near.map(|near| format!("; did you mean {near}?")).unwrap_or_default();
            return Err(at.wrong(format!("{} has no service '{name}'{hint}", services.at.file)));
        };
        let typed = service.value.need("type")?;
        let (kind, version) = typed.text()?.split_once(':').unwrap_or((typed.text()?, ""));
        let Some(mut endpoint) = endpoint(kind) else {
            files.warn(
                &typed.at,
                format!("nothing stands for {kind} here, so the application gets no relationship '{key}'"),
            );
            continue;
        };
        match (endpoint, kind) {
            (Endpoint::Sql, _) if key == "database-slave" => endpoint = Endpoint::SqlReader,
            (Endpoint::Cache, _) if way.ends_with("replica") => endpoint = Endpoint::CacheReplica,
            (Endpoint::Search, "opensearch") | (Endpoint::Queue, _) => {
                files.ask_for(&typed.at, kind, version)
            }
            (Endpoint::Search, _) => files.ask_for(&typed.at, "opensearch", typed.text()?),
            _ => {}
        }
        let mut known = files.cloud.relationships.iter();
        if let Some((first, _)) = known.find(|(_, it)| it.endpoint == endpoint && it.service != name) {
            let why = format!("it gets no server of its own, and shares the data of '{first}'");
            files.pass_over(at, &format!("relationships.{key}"), why);
        } else if endpoint == Endpoint::Sql && !["", "mysql"].contains(&way) {
            let why = format!("the endpoint '{way}' has the same user and database as every other");
            files.pass_over(at, &format!("relationships.{key}"), why);
        }
        files.with.extend((endpoint == Endpoint::Search).then_some(Service::Search));
        files.with.extend((endpoint == Endpoint::Queue).then_some(Service::Queue));
        let relationship =
            Relationship { service: name.to_owned(), kind: typed.text()?.to_owned(), endpoint };
        files.cloud.relationships.insert(key.clone(), relationship);
    }
    for service in services.entries()? {
        if !files.cloud.relationships.values().any(|it| it.service == service.key) {
            files.unused.push(super::Remark { at: service.at.to_string(), text: service.key.clone() });
        }
    }
    Ok(())
}
