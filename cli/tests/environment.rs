//! Conditions that hosting platforms impose: secrets with trailing newlines, certificate
//! authorities, proxies and read-only folders.

use crate::downloads::{answer, listen, self_signed};
use crate::support::{NodeServer, program};
use rustls::{ServerConnection, StreamOwned};
use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::thread::Builder;

#[test]
fn a_bucket_is_reached_with_its_own_authority_and_line_ends_in_its_secrets() {
    let folder = tempfile::tempdir().unwrap();
    let config = self_signed(&folder.path().join("ca.pem"));
    let (bucket, address) = listen();
    let served = Builder::new().spawn(move || {
        let session = ServerConnection::new(config).unwrap();
        let stream = StreamOwned::new(session, bucket.accept().unwrap().0);
        answer(stream, &response(403, "NotThisKey"))
    });
    let told = errors(
        command(folder.path(), "record verify --backup s3://copies/db")
            .env("AWS_ENDPOINT", format!("https://{address}\n"))
            .env("AWS_CA_BUNDLE", "ca.pem")
            .env("AWS_ACCESS_KEY_ID", "madeup\n")
            .env("AWS_SECRET_ACCESS_KEY", "madeup\r\n")
            .env("STEMEDB_VERSION", "1"),
    );
    assert!(told.contains("NotThisKey"), "{told}");
    assert!(told.contains("STEMEDB_VERSION is not a setting"), "{told}");
    assert!(served.unwrap().join().unwrap().starts_with("GET /copies?"));
}

#[test]
fn a_mistyped_bucket_is_not_taken_for_a_folder() {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir_all(folder.path().join("s3:/copies")).unwrap();
    let told = errors(&mut command(
        folder.path(),
        "record verify --backup s3:/copies",
    ));
    assert!(
        told.contains("is neither a folder nor an address"),
        "{told}"
    );
}

#[test]
fn a_login_reaches_the_node_directly_and_the_issuer_through_the_proxy() {
    let folder = tempfile::tempdir().unwrap();
    let (server, address) = listen();
    let bodies = [
        r#"{"issuer": "http://id.invalid", "client_id": "stemedb"}"#,
        r#"{"authorization_endpoint": "", "token_endpoint": "",
            "device_authorization_endpoint": "http://id.invalid/device?p=signin"}"#,
        r#"{"error": "not today"}"#,
    ];
    let served = Builder::new().spawn(move || {
        bodies.map(|body| {
            let mut stream = server.accept().unwrap().0;
            let line = answer(&stream, &response(200, body));
            // Closing the socket with the request body unread would reset the connection.
            std::io::copy(&mut stream, &mut std::io::sink()).ok();
            line
        })
    });
    let url = format!("http://{address}");
    let mut login = command(folder.path(), &format!("key login --device --url {url}"));
    let told = errors(login.env("http_proxy", url + "\n"));
    assert!(told.contains("not today"), "{told}");
    assert_eq!(
        served.unwrap().join().unwrap(),
        [
            "GET /v1/login HTTP/1.1",
            "GET http://id.invalid/.well-known/openid-configuration HTTP/1.1",
            "POST http://id.invalid/device?p=signin HTTP/1.1"
        ]
    );
}

#[test]
fn a_read_only_key_folder_signs_for_the_sources_that_it_has() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let node = NodeServer::start(&path("data"), &[]);
    let import = |source: &str, subject: &str| {
        let line = serde_json::json!({"subject": subject, "predicate": "size", "source": source,
            "object": {"type": "Number", "value": 5}});
        fs::write(path("line"), line.to_string()).unwrap();
        let mut import = Command::new("env");
        if rustix::process::geteuid().is_root() {
            import.args(["setpriv", "--bounding-set=-dac_override", "--inh-caps=-all"]);
        }
        import.arg(program()).current_dir(&folder);
        import.args([
            "import",
            "-",
            "--json",
            "--key-dir",
            "keys",
            "--url",
            &node.url,
        ]);
        import
            .stdin(File::open(path("line")).unwrap())
            .output()
            .unwrap()
    };
    let set_mode = |path, mode| fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    let set_modes = |mode| {
        for entry in fs::read_dir(path("keys")).unwrap() {
            set_mode(entry.unwrap().path(), mode);
        }
        set_mode(path("keys"), mode);
    };
    assert!(import("known", "a:1").status.success());
    set_modes(0o500);
    let known = import("known", "a:2");
    let new = import("new", "a:3");
    set_modes(0o700);
    assert!(known.status.success(), "{known:?}");
    let summary: serde_json::Value = serde_json::from_slice(&known.stdout).unwrap();
    assert_eq!(summary["created"], 1, "{summary}");
    assert!(
        !new.status.success(),
        "no claim is signed by a key that is lost at once"
    );
    assert!(String::from_utf8_lossy(&new.stderr).contains("--key-dir"));
}

#[test]
fn a_file_with_an_access_key_is_fit_for_a_header() {
    let folder = tempfile::tempdir().unwrap();
    let node = NodeServer::start(&folder.path().join("data"), &[]);
    let add = format!(
        "key add a --root --admin-url {} --url {}",
        node.admin_url, node.url
    );
    for (file, words) in [("made", "cluster keygen --access"), ("added", &add)] {
        let told = errors(command(folder.path(), words).args(["--out", file]));
        let key = fs::read_to_string(folder.path().join(file)).expect(&told);
        assert!(
            key.ends_with(|last: char| last.is_ascii_graphic()),
            "{file}"
        );
    }
}

#[test]
fn an_unknown_time_zone_gets_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let warns = |zone: &str| {
        let told = errors(command(folder.path(), "show completions bash").env("TZ", zone));
        told.contains("names no time zone")
    };
    assert!(warns("Europe/Berln"));
    for zone in [
        "Europe/Berlin",
        ":Asia/Tokyo",
        "JST-9",
        "AAA3BBB",
        "UTC",
        "",
    ] {
        assert!(!warns(zone), "{zone}");
    }
}

#[test]
fn a_prefix_that_ends_in_a_number_gets_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let warns = |words: &str| {
        let told = errors(command(folder.path(), words).args(["--url", "./missing"]));
        told.contains("longer numbers")
    };
    assert!(warns("show table --prefix user://1") && warns("search tea --prefix a://b/7"));
    assert!(warns("record export --prefix order:1"));
    assert!(!warns("show table --prefix user://1/") && !warns("import a.csv --prefix user://1"));
}

fn command(folder: &Path, words: &str) -> Command {
    let mut command = Command::new(program());
    command
        .args(words.split(' '))
        .current_dir(folder)
        .env_clear();
    command
}

fn errors(command: &mut Command) -> String {
    String::from_utf8(command.output().unwrap().stderr).unwrap()
}

fn response(status: u16, body: &str) -> String {
    let length = body.len();
    format!("HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}")
}
