//! Checks that a server and a bucket support what is needed, before anything is stored: lifetimes,
//! and removed entries that stay removed. Missing buckets are created as `natsEngine` creates them.

use async_nats::ServerInfo;
use serde_json::{Value, json};

use super::subjects::Subjects;
use crate::cluster::engine::address::NatsBucket;
use crate::cluster::engine::store::{EngineError, EngineResult, version_numbers};
use crate::cluster::wire::limits::VALUE_BYTES_MAX;

/// Checks the largest message, and the version of a server with `JetStream`. Others only pass
/// requests on.
pub(crate) fn check_server(info: &ServerInfo) -> EngineResult<()> {
    if info.jetstream {
        check_version(&info.version)?;
    }
    if info.max_payload < VALUE_BYTES_MAX {
        return Err(EngineError::unsupported(format!(
            "UNSUPPORTED the NATS server accepts messages of {} bytes; raise max_payload to 1MB",
            info.max_payload
        )));
    }
    Ok(())
}

/// Refuses a server that is too old.
pub(crate) fn check_version(version: &str) -> EngineResult<()> {
    if version_numbers(version) < VERSION_MIN {
        return Err(EngineError::unsupported(format!(
            "UNSUPPORTED the NATS server has version {version}; lifetimes of entries need 2.12.3 \
             or newer"
        )));
    }
    Ok(())
}

/// Returns the configuration of a new bucket.
pub(crate) fn config_of(subjects: &Subjects, settings: &NatsBucket) -> Value {
    json!({
        "name": subjects.stream,
        "subjects": [subjects.all()],
        // With a longer history, an old value would reappear when the newest expires.
        "max_msgs_per_subject": 1,
        "max_bytes": settings.max_bytes.map_or(json!(-1), Value::from),
        "storage": settings.storage.as_deref().unwrap_or("file"),
        "num_replicas": settings.replicas.unwrap_or(1),
        "retention": "limits",
        "discard": "old",
        "allow_msg_ttl": true,
        "allow_rollup_hdrs": true,
        // For clients of leaf nodes.
        "allow_direct": true,
    })
}

/// Checks that an existing bucket keeps lifetimes and matches the settings.
pub(crate) fn check(
    config: &Value,
    subjects: &Subjects,
    settings: &NatsBucket,
) -> EngineResult<()> {
    let all = subjects.all();
    let includes_all =
        |subjects: &Value| subjects.as_array().is_some_and(|list| list.iter().any(|it| *it == all));
    let differs = |name: &str, wanted: Option<Value>, actual: &Value| {
        let wanted = wanted.filter(|wanted| wanted != actual)?;
        Some(format!("{name} is {actual}, not {wanted}"))
    };
    let lacks = |name: &str, wanted: Value, effect: &str| {
        (config[name] != wanted).then(|| format!("{name} is not {wanted}, so {effect}"))
    };
    let has = |name: &str, effect: &str| (config[name] == true).then(|| format!("{name} {effect}"));
    let faults: Vec<String> = [
        lacks("allow_msg_ttl", true.into(), "entries would never expire (a marker TTL sets it)"),
        lacks("allow_rollup_hdrs", true.into(), "entries could not be removed"),
        lacks("max_msgs_per_subject", 1.into(), "old values would reappear"),
        (config["retention"] == "interest").then(|| "retention interest loses entries".into()),
        has("discard_new_per_subject", "lets no value change"),
        has("no_ack", "leaves writes unanswered"),
        (!includes_all(&config["subjects"])).then(|| "its subjects differ".into()),
        differs("replicas", settings.replicas.map(Value::from), &config["num_replicas"]),
        differs("storage", settings.storage.clone().map(Value::from), &config["storage"]),
        differs("max_bytes", settings.max_bytes.map(Value::from), &config["max_bytes"]),
    ]
    .into_iter()
    .flatten()
    .collect();
    if faults.is_empty() {
        return Ok(());
    }
    let (stream, faults) = (&subjects.stream, faults.join("; "));
    Err(EngineError::unsupported(format!(
        "UNSUPPORTED the existing bucket {stream} does not fit: {faults}. Change it, or use \
         another name"
    )))
}

/// Older servers do not support lifetimes of messages as needed.
const VERSION_MIN: [u32; 3] = [2, 12, 3];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_before_2_12_3_are_too_old() {
        for version in ["2.12.3", "2.12.10", "2.13.0-RC.1", "3.0.0"] {
            assert!(version_numbers(version) >= VERSION_MIN, "{version}");
        }
        for version in ["2.12.2", "2.9.25", "1.99.99", "", "2.12"] {
            assert!(version_numbers(version) < VERSION_MIN, "{version}");
        }
    }

    #[test]
    fn a_new_bucket_passes_the_check_and_errors_name_each_difference() {
        let (subjects, settings) = (Subjects::new("b"), NatsBucket::default());
        let mut config = config_of(&subjects, &settings);
        assert!(check(&config, &subjects, &settings).is_ok());
        let other = NatsBucket { replicas: Some(3), ..NatsBucket::default() };
        let error = check(&config, &subjects, &other).expect_err("one replica");
        assert!(error.text.contains("replicas is 1, not 3"), "{}", error.text);
        config["allow_msg_ttl"] = Value::Null;
        config["max_msgs_per_subject"] = 5.into();
        let error = check(&config, &subjects, &settings).expect_err("no lifetimes");
        assert!(error.text.contains("sets it); max_msgs_per_subject is not 1"), "{}", error.text);
    }
}
