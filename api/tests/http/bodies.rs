//! Tests the parsing of unsigned request bodies and of admin responses.

use api_types::access::{KeyId, KeyLimits, KeyScope, LoginTokens, NewKey};
use api_types::admin::{
    ClusterSettings, CurrentAuthorities, ErasureOrder, LearningMode, LearningStatus,
    MembershipChange, NodeName, NodeState, OperatorRuling, RepairState, RepairSteering,
    ReportedSeverity, SubjectErasureStatus,
};
use api_types::request::{
    ChangeRequest, ErasureRequest, KeyRevocation, KeyRotation, LearningRequest, NewKeyRequest,
    RequestBody, RulingRequest, SettingsChange, SubjectErasureRequest,
};
use model::record::SourceClass;
use model::{AgentId, InputRefusal, RecordId, SubjectPrefix};
use serde_json::{from_value, json};
use std::num::NonZeroU8;

const AGENT: &str = "3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29";

/// Parses a body in which `$NAME` stands for a valid member.
fn parse<T: RequestBody>(text: &str) -> Result<T::Checked, InputRefusal> {
    let text = text
        .replace("$NODE", r#""node":"0000000000000001""#)
        .replace("$AGENT", &format!(r#""agent_id":"{AGENT}""#))
        .replace("$RECORD", &format!(r#""id":"{AGENT}""#))
        .replace("$KEY", r#""id":"abababababababab""#);
    T::parse(text.as_bytes())
}

/// Checks cases of the form `CODE FIELD BODY`, one per line: each body must be refused with that
/// code and field.
fn assert_refused<T: RequestBody>(cases: &str) {
    for case in cases.trim().lines().map(str::trim) {
        let text = case.splitn(3, ' ').last().unwrap();
        let InputRefusal { code, field, .. } = parse::<T>(text).err().expect(case);
        assert_eq!(format!("{} {field} {text}", code.as_str()), case);
    }
}

#[test]
fn a_change_names_its_target_and_nothing_else() {
    let parse = |text| parse::<ChangeRequest>(text).unwrap();
    let old = NodeName(1);
    let new = NodeName(0xab);
    assert_eq!(
        parse(r#"{"change":"drain",$NODE}"#),
        (MembershipChange::Drain(old), false)
    );
    let replace = r#"{"plan":true,"change":"replace","by":"00000000000000ab",$NODE}"#;
    assert_eq!(
        parse(replace),
        (MembershipChange::Replace { old, new }, true)
    );
    assert_eq!(parse(r#"{"change":"pause"}"#).0, MembershipChange::Pause);
    assert_eq!(
        parse(r#"{"change":"activate","version":2}"#).0,
        MembershipChange::Activate(2)
    );
    assert_refused::<ChangeRequest>(
        r#"missing_field change {}
        unknown_value change {"change":"grow"}
        missing_field version {"change":"activate"}
        out_of_range version {"change":"activate","version":0}
        out_of_range version {"change":"activate","version":65536}
        out_of_range version {"change":"pause","version":0}
        unknown_field version {"change":"pause","version":2}
        missing_field node {"change":"join"}
        bad_hex node {"change":"join","node":"1"}
        bad_hex node {"change":"join","node":"000000000000000A"}
        missing_field by {"change":"replace",$NODE}
        unknown_field node {"change":"pause",$NODE}
        unknown_field node {"change":"pause","node":null}
        duplicate_key node {"change":"join",$NODE,$NODE}
        wrong_type plan {"change":"join",$NODE,"plan":1}
        unknown_field zone {"change":"join",$NODE,"zone":"a"}
        malformed_json body {"change":"pause",}
        malformed_json body {,"change":"pause"}
        malformed_json body {"change":"pause"}}"#,
    );
}

#[test]
fn settings_name_the_values_to_change_and_copies_are_from_two_to_seven() {
    let parse = |text| parse::<SettingsChange>(text).unwrap().0;
    let mut expected = SettingsChange {
        replication_factor: NonZeroU8::new(3),
        ..SettingsChange::default()
    };
    assert_eq!(parse(r#"{"replication_factor":3}"#), expected);
    expected.tiers_open = Some(false);
    assert_eq!(
        parse(r#"{"tiers_open":false,"replication_factor":3}"#),
        expected
    );
    assert_refused::<SettingsChange>(
        r#"missing_field body {}
        out_of_range replication_factor {"replication_factor":0}
        out_of_range replication_factor {"replication_factor":1}
        out_of_range replication_factor {"replication_factor":8}
        out_of_range replication_factor {"replication_factor":2.0}
        wrong_type replication_factor {"replication_factor":"2"}
        duplicate_key replication_factor {"replication_factor":2,"replication_factor":2}
        wrong_type tiers_open {"tiers_open":"no"}
        unknown_value default_lens {"default_lens":"skeptic"}
        unknown_value default_lens {"default_lens":"best"}
        unknown_value ack {"ack":"region"}
        out_of_range ack_copies {"ack_copies":1}
        out_of_range ack_copies {"ack_copies":8}
        out_of_range zone_lag_max_s {"zone_lag_max_s":4}
        unknown_field zone {"zone":"a"}
        wrong_type body []"#,
    );
}

#[test]
fn steering_names_only_the_controls_to_change() {
    let controls = |text| {
        let steering = parse::<RepairSteering>(text).unwrap();
        (steering.paused, steering.bytes_per_second, steering.now)
    };
    assert_eq!(controls(r#"{"paused":true}"#), (Some(true), None, None));
    let all = r#"{"now":true,"bytes_per_second":65536,"paused":false}"#;
    assert_eq!(controls(all), (Some(false), Some(65_536), Some(true)));
    assert_refused::<RepairSteering>(
        r#"missing_field body {}
        wrong_type body []
        wrong_type paused {"paused":1}
        duplicate_key now {"now":true,"now":true}
        out_of_range bytes_per_second {"bytes_per_second":65535}
        out_of_range bytes_per_second {"bytes_per_second":1e6}
        wrong_type bytes_per_second {"bytes_per_second":"4MiB"}
        unknown_field pause {"pause":true}"#,
    );
}

#[test]
fn a_ruling_names_an_agent_and_a_grant_its_tier() {
    let agent = AgentId::from_hex(AGENT).unwrap();
    let own = vec![SubjectPrefix::parse("a://").unwrap()];
    for (fields, ruling) in [
        (r#""appoint""#, OperatorRuling::Appoint(agent)),
        (r#""dismiss""#, OperatorRuling::Dismiss(agent)),
        (r#""revoke""#, OperatorRuling::Revoke(agent)),
        (
            r#""grant","tier":"clinical""#,
            OperatorRuling::Grant(agent, SourceClass::Clinical),
        ),
        (
            r#""appoint","prefixes":["a://b","a://"]"#,
            OperatorRuling::AppointFor(agent, own),
        ),
        (
            r#""appoint","prefixes":["*"]"#,
            OperatorRuling::Appoint(agent),
        ),
    ] {
        let text = format!(r#"{{$AGENT,"ruling":{fields}}}"#);
        assert_eq!(parse::<RulingRequest>(&text), Ok(ruling));
    }
    assert_refused::<RulingRequest>(
        r#"empty prefixes {"ruling":"appoint",$AGENT,"prefixes":[]}
        unknown_value prefixes {"ruling":"appoint",$AGENT,"prefixes":[""]}
        missing_field ruling {}
        missing_field agent_id {"ruling":"appoint"}
        bad_hex agent_id {"ruling":"appoint","agent_id":"0F"}
        unknown_value ruling {"ruling":"promote",$AGENT}
        missing_field tier {"ruling":"grant",$AGENT}
        unknown_value tier {"ruling":"grant",$AGENT,"tier":"holy"}
        unknown_field tier {"ruling":"revoke",$AGENT,"tier":"expert"}
        duplicate_key agent_id {"ruling":"revoke",$AGENT,$AGENT}
        unknown_field why {"ruling":"revoke",$AGENT,"why":"x"}"#,
    );
    let weak = json!({"ruling": "appoint", "agent_id": "00".repeat(32)});
    assert_refused::<RulingRequest>(&format!("weak_key agent_id {weak}"));
}

#[test]
fn a_record_is_named_by_its_id_and_backups_are_left_alone_unless_they_are_named() {
    let id = RecordId::from_hex(AGENT).unwrap();
    for (text, backups) in [
        ("{$RECORD}", false),
        (r#"{$RECORD,"backups":false}"#, false),
        (r#"{$RECORD,"backups":true}"#, true),
    ] {
        assert_eq!(
            parse::<ErasureRequest>(text),
            Ok(ErasureOrder { id, backups })
        );
    }
    assert_refused::<ErasureRequest>(
        r#"missing_field id {}
        missing_field id {"backups":true}
        duplicate_key id {$RECORD,$RECORD}
        wrong_type id {"id":7}
        bad_hex id {"id":"0F"}
        wrong_type backups {$RECORD,"backups":"yes"}
        unknown_field why {$RECORD,"why":"x"}
        wrong_type body []"#,
    );
}

#[test]
fn a_misspelt_preview_erases_no_subject() {
    let preview = parse::<SubjectErasureRequest>(r#"{"subject":"a","dry_run":true}"#);
    assert!(preview.unwrap().dry_run);
    assert_refused::<SubjectErasureRequest>(
        r#"unknown_field dryrun {"subject":"a","dryrun":true}
        wrong_type dry_run {"subject":"a","dry_run":"true"}
        empty subject {"subject":""}
        missing_field subject {}"#,
    );
}

#[test]
fn a_request_to_learn_stores_unless_it_says_otherwise() {
    for (text, mode) in [
        ("{}", LearningMode::Store),
        (r#"{"dry_run":false,"prefix":"a"}"#, LearningMode::Store),
        (r#"{"dry_run":true}"#, LearningMode::DryRun),
        (r#"{"dry_run":true,"check":true}"#, LearningMode::Check),
    ] {
        assert_eq!(parse::<LearningRequest>(text).unwrap().mode, mode, "{text}");
    }
    assert_refused::<LearningRequest>(
        r#"empty prefix {"prefix":""}
        unknown_field dry {"dry":true}"#,
    );
}

#[test]
fn a_new_key_has_a_name_and_scopes() {
    let new = NewKey {
        name: "team a".to_owned(),
        scopes: vec![KeyScope::parse("read geo://").unwrap(), KeyScope::Feed],
        limits: KeyLimits {
            requests: Some(200),
            bytes: Some(65_536),
            ..KeyLimits::default()
        },
        family: None,
        person: None,
        expires_at: Some(7),
    };
    let text = r#"{"scopes":["read geo://","feed"],"name":"team a",
        "limits":{"bytes":65536,"requests":200},"expires_at":7}"#;
    assert_eq!(parse::<NewKeyRequest>(text), Ok(new));
    assert_refused::<NewKeyRequest>(
        r#"missing_field scopes {"name":"a"}
        missing_field name {"scopes":["feed"]}
        out_of_range name {"name":"","scopes":["feed"]}
        out_of_range scopes {"name":"a","scopes":[]}
        unknown_value scopes[1] {"name":"a","scopes":["feed","all"]}
        wrong_type scopes[1] {"name":"a","scopes":["feed",7]}
        out_of_range expires_at {"expires_at":1.5}
        duplicate_key name {"name":"a","name":"a"}
        out_of_range limits.bytes {"name":"a","scopes":["feed"],"limits":{"bytes":65535}}
        out_of_range limits.requests {"name":"a","scopes":["feed"],"limits":{"requests":0}}
        duplicate_key limits.requests {"limits":{"requests":1,"requests":1}}
        unknown_field limits.rate {"limits":{"rate":1}}
        unknown_field rate {"rate":1}"#,
    );
}

#[test]
fn a_key_that_ends_is_named_by_its_id() {
    let id = KeyId([0xab; 8]);
    assert_eq!(parse::<KeyRevocation>("{$KEY}"), Ok((id, None)));
    assert_eq!(
        parse::<KeyRevocation>(r#"{"grace_ms":5,$KEY}"#),
        Ok((id, Some(5)))
    );
    assert_refused::<KeyRevocation>(
        r#"missing_field id {}
        bad_hex id {"id":"ab"}
        unknown_field name {"name":"ab"}"#,
    );
}

#[test]
fn a_rotation_tells_an_omitted_expiry_from_null() {
    let expiry = |text| parse::<KeyRotation>(text).unwrap().1.expires_at;
    assert_eq!(expiry("{$KEY}"), None);
    assert_eq!(expiry(r#"{$KEY,"expires_at":null}"#), Some(None));
    assert_eq!(expiry(r#"{$KEY,"expires_at":7}"#), Some(Some(7)));
}

#[test]
fn a_login_is_an_id_token_and_perhaps_an_access_token() {
    let tokens = parse::<LoginTokens>(r#"{"access_token":"x","id_token":"a.b.c"}"#).unwrap();
    assert_eq!(tokens.id_token, "a.b.c");
    assert_eq!(tokens.access_token.as_deref(), Some("x"));
    assert_refused::<LoginTokens>(
        r#"missing_field id_token {}
        unknown_value id_token {"id_token":"a"}
        unknown_field token {"token":"a.b.c"}
        duplicate_key id_token {"id_token":"a.b.c","id_token":"a.b.c"}"#,
    );
}

#[test]
fn answers_of_earlier_and_later_releases_are_read() {
    let settings = json!({"replication_factor": 2, "tiers_open": true, "later": 1});
    assert!(from_value::<ClusterSettings>(settings).unwrap().agents_open);
    let rulings = json!({"tiers_open": true, "curators": [], "tiers": [], "history": []});
    assert!(
        from_value::<CurrentAuthorities>(rulings)
            .unwrap()
            .agents_open
    );
    let known = (
        NodeState::Unknown,
        RepairState::Unknown,
        ReportedSeverity::RefusesTraffic,
        LearningStatus::Unknown,
        SubjectErasureStatus::Unknown,
    );
    assert_eq!(from_value(vec!["later"; 5].into()).ok(), Some(known));
}
