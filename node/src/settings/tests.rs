//! Tests of loading settings from a file, the environment and flags.

use super::*;
use host::outside::OutsideVariables;

fn load(
    file: &str,
    variables: &[(&str, &str)],
    flags: &[(&'static str, &str)],
) -> Result<LoadedSettings, RefusedSettings> {
    let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    SettingSources {
        file: Some((PathBuf::from("stemedb.toml"), file.to_owned())),
        variables: variables.iter().map(owned).collect(),
        flags: flags
            .iter()
            .map(|(key, value)| (*key, (*value).to_owned()))
            .collect(),
    }
    .load()
}

fn refusal(file: &str, variables: &[(&str, &str)], flags: &[(&'static str, &str)]) -> String {
    load(file, variables, flags).unwrap_err().to_string()
}

#[test]
fn every_default_is_of_its_kind_and_reads_back() {
    let defaults = Settings::default();
    for setting in ALL.iter().filter(|setting| !setting.default.is_empty()) {
        let mut read = Settings::blank();
        assert_eq!(
            (setting.read)(&mut read, setting.default, setting.kind),
            Some(()),
            "{}",
            setting.key
        );
        assert_eq!(
            setting.value(&read),
            setting.value(&defaults),
            "{}",
            setting.key
        );
        assert_eq!(
            setting.value(&defaults),
            setting.default,
            "the default of {} is spelt as shown",
            setting.key
        );
    }
    assert_eq!(defaults.wal_folder(), PathBuf::from("./data/wal"));
    assert_eq!(defaults.db_folder(), PathBuf::from("./data/db"));
}

#[test]
fn names_flags_and_variables_are_distinct() {
    for spelling in [
        |s: &SettingRow| s.key.to_owned(),
        SettingRow::variable,
        SettingRow::flag,
    ] {
        let mut names: Vec<_> = ALL.iter().map(spelling).collect();
        names.sort();
        names.dedup();
        assert_eq!(names.len(), ALL.len());
    }
    assert!(
        ALL.iter()
            .all(|setting| !COMMAND_VARIABLES.contains(&setting.variable().as_str()))
    );
}

#[test]
fn a_node_with_a_cluster_key_listens_for_peers_where_it_listens_for_clients() {
    let with = |file: &str| {
        let Settings {
            rpc_addr,
            gossip_addr,
            ..
        } = load(file, &[], &[]).unwrap().settings;
        [rpc_addr, gossip_addr].map(|address| address.to_string())
    };
    let clients = "bind_addr = '0.0.0.0:80'";
    let key = "cluster_key_file = '/k'";
    assert_eq!(
        with(clients),
        ["127.0.0.1:18182", "127.0.0.1:18183"],
        "it does not listen at all"
    );
    assert_eq!(with(key), ["127.0.0.1:18182", "127.0.0.1:18183"]);
    assert_eq!(
        with(&format!("{clients}\n{key}")),
        ["0.0.0.0:18182", "0.0.0.0:18183"]
    );
    let rpc = "rpc_addr = '127.0.0.1:18182'";
    assert_eq!(
        with(&format!("{clients}\n{key}\n{rpc}")),
        ["127.0.0.1:18182", "0.0.0.0:18183"]
    );
}

#[test]
fn flags_beat_the_environment_beats_the_file_beats_the_default() {
    let file = "write.queue_max = 2";
    let variable = ("STEMEDB_WRITE_QUEUE_MAX", "3");
    let flag = ("write.queue_max", "4");
    for (file, variables, flags, expected) in [
        ("", vec![], vec![], 8192),
        (file, vec![], vec![], 2),
        (file, vec![variable], vec![], 3),
        (file, vec![variable], vec![flag], 4),
        ("", vec![variable], vec![], 3),
        (file, vec![("STEMEDB_WRITE_QUEUE_MAX", "")], vec![], 2),
    ] {
        let loaded = load(file, &variables, &flags).unwrap();
        assert_eq!(
            loaded.settings.write_queue_max, expected,
            "{file} {variables:?} {flags:?}"
        );
    }
}

#[test]
fn automatic_membership_is_refused_without_a_name_or_with_a_second_count_of_founders() {
    let refusal = |more: &[(&str, &str)]| {
        let automatic = [
            ("STEMEDB_CLUSTER_MEMBERSHIP", "automatic"),
            ("STEMEDB_CLUSTER_KEY_FILE", "/key"),
            ("STEMEDB_SEEDS", "a:1"),
        ];
        let loaded = load("", &[&automatic, more].concat(), &[]);
        loaded.err().map(|it| it.to_string()).unwrap_or_default()
    };
    let name = ("STEMEDB_ADVERTISE_HOST", "db-1");
    let roster = ("STEMEDB_CLUSTER_ROSTER_FILE", "/roster");
    assert!(refusal(&[]).contains("needs node_name"));
    assert_eq!(refusal(&[name, roster]), "");
    assert!(refusal(&[name, roster, ("STEMEDB_BOOTSTRAP_EXPECT", "3")]).contains("contradicts"));
    assert!(refusal(&[name, ("STEMEDB_RESTORE_FROM", "/backups")]).contains("needs a roster"));
}

#[test]
fn every_setting_can_be_set_by_file_variable_and_flag() {
    for setting in ALL {
        let text = match setting.kind {
            SettingKind::Path | SettingKind::Text | SettingKind::Host | SettingKind::Name => {
                "elsewhere".to_owned()
            }
            SettingKind::Seeds => "elsewhere:1,[::1]:2".to_owned(),
            SettingKind::Origins => "https://a.example, http://b:3000".to_owned(),
            SettingKind::Hosts => "db.example.com, db-1".to_owned(),
            SettingKind::Networks => "10.0.0.7, fd00::/8".to_owned(),
            SettingKind::Issuer => "https://login.example.com/realms/db".to_owned(),
            SettingKind::Redirects => "http://127.0.0.1:18184/callback".to_owned(),
            SettingKind::Grants => "groups=dba: root".to_owned(),
            SettingKind::Url => "http://collector:4318/".to_owned(),
            SettingKind::Time => "2026-03-01T12:00:00Z".to_owned(),
            SettingKind::Cluster => "0123456789abcdef0123456789abcdef".to_owned(),
            SettingKind::Address => "[::1]:9".to_owned(),
            SettingKind::Switch => (setting.default == "false").to_string(),
            SettingKind::Word(words) => (*words.last().unwrap()).to_owned(),
            SettingKind::Bytes { max, .. }
            | SettingKind::Millis { max, .. }
            | SettingKind::Count { max, .. } => max.to_string(),
        };
        // Settings that other settings require.
        let mut needs = vec![
            ("STEMEDB_SEEDS", "a:1"),
            ("STEMEDB_CLUSTER_KEY_FILE", "/key"),
            ("STEMEDB_HTTP_TLS_CERT_FILE", "/crt"),
            ("STEMEDB_HTTP_TLS_KEY_FILE", "/pem"),
            ("STEMEDB_LOGIN_ISSUER", "https://login.example.com"),
            ("STEMEDB_LOGIN_GRANTS", "groups=dba: operate"),
            ("STEMEDB_LOGIN_JOB_GRANTS", "repository=maps: feed"),
            ("STEMEDB_NODE_NAME", "db-1"),
        ];
        if [
            "cluster.roster_file",
            "kubernetes.stateful_set",
            "restore.from",
        ]
        .contains(&setting.key)
        {
            needs.push(("STEMEDB_CLUSTER_MEMBERSHIP", "automatic"));
        }
        if setting.key == "restore.from" {
            needs.push(("STEMEDB_CLUSTER_ROSTER_FILE", "/roster"));
        }
        let variable = setting.variable();
        needs.retain(|(name, _)| *name != variable);
        let by_flag = load("", &needs, &[(setting.key, &text)]).unwrap();
        let unset = load("", &needs, &[]).map(|loaded| loaded.settings);
        needs.push((&variable, &text));
        let by_variable = load("", &needs, &[]).unwrap();
        let by_file = load(&to_toml(&by_variable), &[], &[]).unwrap();
        assert_eq!(by_variable.settings, by_flag.settings, "{}", setting.key);
        assert_eq!(by_variable.settings, by_file.settings, "{}", setting.key);
        assert_ne!(Ok(by_variable.settings), unset, "{}", setting.key);
    }
}

#[test]
fn variables_of_other_programs_are_ignored() {
    let kubernetes = [
        ("STEMEDB_SERVICE_HOST", "10.0.0.1"),
        ("STEMEDB_PORT_18180_TCP", "tcp://10.0.0.1:18180"),
    ];
    assert_eq!(
        load("", &kubernetes, &[]).unwrap().settings,
        Settings::default()
    );
    assert_eq!(
        load("", &[("STEMEDB_URL", "x"), ("HOME", "/")], &[])
            .unwrap()
            .settings,
        Settings::default()
    );
    let another = [
        ("STEMEDB_ADMIN_SERVICE_HOST", "10.0.0.2"),
        ("STEMEDB_ADMIN_SERVICE_PORT_HTTP", "18181"),
        ("STEMEDB_ADMIN_PORT", "tcp://10.0.0.2:18181"),
        ("STEMEDB_ADMIN_PORT_18181_TCP_ADDR", "10.0.0.2"),
    ];
    assert_eq!(
        load("", &another, &[]).unwrap().settings,
        Settings::default()
    );
    let warnings =
        |given: &[(&str, &str)]| unknown_variables(&OutsideVariables::of(given.to_vec()));
    assert!(warnings(&another).is_empty());
    assert_eq!(
        warnings(&another[2..]).len(),
        2,
        "without a service it is a mistake"
    );
    let is_of_a_service = |name: &String| {
        name.ends_with("_PORT") || name.contains("_PORT_") || name.contains("_SERVICE_")
    };
    assert!(
        !ALL.iter()
            .map(SettingRow::variable)
            .any(|name| is_of_a_service(&name))
    );
}

#[test]
fn an_unknown_variable_is_a_warning_unless_it_is_a_misspelt_setting() {
    for name in ["VERSION", "HOME", "IMAGE", "USER", "LOG_DIR", "SHA256"] {
        let name = format!("STEMEDB_{name}");
        let given = [(name.as_str(), "1"), ("STEMEDB_WRITE_QUEUE_MAX", "3\n")];
        assert_eq!(load("", &given, &[]).unwrap().settings.write_queue_max, 3);
        let warnings = unknown_variables(&OutsideVariables::of(given));
        assert!(matches!(&warnings[..], [only] if only.starts_with(&name)));
    }
    let message = refusal("", &[("STEMEDB_ACESS_ROOT_KEYFILE", "/k")], &[]);
    assert!(message.contains("did you mean STEMEDB_ACCESS_ROOT_KEY_FILE?"));
}

#[test]
fn a_node_that_advertises_ipv6_listens_there() {
    let listens = |host, rpc| {
        let file = "bind_addr = '0.0.0.0:1'\ncluster_key_file = '/k'";
        let flags = [("advertise_host", host), ("rpc_addr", rpc)];
        let it = load(file, &[], &flags).unwrap().settings;
        let addresses = [it.bind_addr, it.admin_addr, it.rpc_addr, it.gossip_addr];
        addresses.map(|address| address.ip().to_string()).join(" ")
    };
    assert_eq!(listens("fd00::1", "0.0.0.0:2"), ":: 127.0.0.1 :: ::");
    assert_eq!(
        listens("10.0.0.1", "0.0.0.0:2"),
        "0.0.0.0 127.0.0.1 0.0.0.0 0.0.0.0"
    );
    assert_eq!(listens("fd00::1", "[::]:2"), "0.0.0.0 127.0.0.1 :: 0.0.0.0");
}

#[test]
fn unknown_names_are_refused_with_the_nearest_known_one() {
    expect_test::expect_file!["snapshots/unknown_names.txt"].assert_eq(&refusal(
        "colour = 1\n[index]\nengin = 'sled'",
        &[("STEMEDB_DATADIR", "x")],
        &[],
    ));
}

#[test]
fn wrong_values_name_setting_source_value_and_what_would_be_accepted() {
    expect_test::expect_file!["snapshots/wrong_values.txt"].assert_eq(&refusal(
        "data_dir = 5\nindex.engine = 'rocks'",
        &[("STEMEDB_BIND_ADDR", "localhost")],
        &[("log.segment_bytes_max", "1GB/s")],
    ));
}

#[test]
fn a_file_that_is_not_toml_is_refused_with_the_place() {
    let message = refusal("bind_addr = ", &[], &[]);
    assert!(
        message
            .starts_with("the settings file stemedb.toml is not TOML: TOML parse error at line 1"),
        "{message}"
    );
}

#[test]
fn settings_that_contradict_each_other_are_refused_with_the_way_out() {
    let file = "
        seeds = ['db-1:18183', 'db-2:18183']
        cluster.id = '0123456789abcdef0123456789abcdef'
        rpc_addr = '127.0.0.1:18180'
    ";
    expect_test::expect_file!["snapshots/missing_cluster_key.txt"].assert_eq(&refusal(
        file,
        &[],
        &[],
    ));
    let file = "
        bootstrap_expect = 3
        data_dir = './data'
        cluster_key_file = 'data/cluster.key'
        rpc_addr = '0.0.0.0:18182'
        gossip_addr = '[::]:18183'
        http.tls_cert_file = 'node.crt'
    ";
    expect_test::expect_file!["snapshots/contradictions.txt"].assert_eq(&refusal(file, &[], &[]));
}

#[test]
fn three_nodes_that_found_a_cluster_need_four_settings() {
    let file = "
        seeds = 'db-1:18183,db-2:18183,db-3:18183'
        bootstrap_expect = 3
        cluster_key_file = '/run/secrets/cluster.key'
        advertise_host = 'db-1'
        rpc_addr = '0.0.0.0:18182'
        gossip_addr = '0.0.0.0:18183'
    ";
    let settings = load(file, &[], &[]).unwrap().settings;
    assert_eq!(
        (settings.seeds.0.len(), settings.bootstrap_expect),
        (3, Some(3))
    );
}
