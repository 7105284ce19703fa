use super::agreement::{ReportedIdentity, lists_address};
use super::*;
use crate::status::tests::{NAMES, member};
use api_types::admin::ClusterReport;

const CHANGE: AdminPurpose = AdminPurpose {
    only_inspects: false,
    is_about_one_node: false,
    also_uses_url: false,
};
const INSPECTION: AdminPurpose = AdminPurpose {
    only_inspects: true,
    ..CHANGE
};

fn node(number: usize, cluster: Option<&str>, started_at: Option<u64>) -> ReportedIdentity {
    ReportedIdentity {
        node_id: NAMES[number].to_owned(),
        cluster_id: cluster.map(str::to_owned),
        started_at,
    }
}

fn is_different(agreement: Option<&AddressAgreement>) -> bool {
    matches!(agreement, Some(AddressAgreement::Different(_)))
}

#[test]
fn an_admin_address_that_was_not_typed_must_agree_with_a_given_url() {
    use AddressOrigin::{Default, Environment, Flag};
    use AgreementCheck::{None, NotRefuted, Proven};
    for (url, admin, of_change, of_inspection) in [
        (Default, Default, None, None),
        (Default, Environment, None, None),
        (Default, Flag, None, None),
        (Environment, Default, Proven, Proven),
        (Environment, Environment, Proven, NotRefuted),
        (Environment, Flag, None, None),
        (Flag, Default, Proven, Proven),
        (Flag, Environment, Proven, Proven),
        (Flag, Flag, NotRefuted, NotRefuted),
    ] {
        let check = |purpose| AgreementCheck::of(AddressOrigins { url, admin }, purpose);
        let with_url = AdminPurpose {
            also_uses_url: true,
            ..CHANGE
        };
        assert_eq!(
            [check(CHANGE), check(INSPECTION), check(with_url)],
            [of_change, of_inspection, Proven],
            "{url:?}, {admin:?}"
        );
    }
}

#[test]
fn nodes_agree_by_their_cluster_unless_one_is_a_copy_of_the_other() {
    let admin = node(0, Some("a"), Some(1));
    let compared = |other: ReportedIdentity| other.compare(&admin);
    assert_eq!(compared(admin.clone()), Some(AddressAgreement::SameNode));
    assert_eq!(
        compared(node(1, Some("a"), Some(2))),
        Some(AddressAgreement::SameCluster)
    );
    assert!(is_different(compared(node(1, Some("b"), Some(1))).as_ref()));
    assert!(is_different(compared(node(0, Some("a"), Some(2))).as_ref()));
    assert_eq!(compared(node(1, None, None)), None);
}

#[test]
fn the_members_decide_for_a_node_that_names_no_cluster_or_is_down() {
    let mut cluster = ClusterReport::default();
    let earlier = node(1, None, None);
    let unfounded = earlier.find_in(&cluster);
    assert!(matches!(unfounded, AddressAgreement::Unknown(_)));
    cluster.cluster_id = Some("a".to_owned());
    cluster.members.push(member(NAMES[0], false));
    assert!(is_different(Some(&earlier.find_in(&cluster))));
    let mut listed = member(NAMES[1], false);
    listed.addresses.client = Some("10.0.0.7:18180".to_owned());
    cluster.members.push(listed);
    assert_eq!(earlier.find_in(&cluster), AddressAgreement::SameCluster);
    let lists = |address: &str| lists_address(&cluster, &[address.parse().unwrap()]);
    assert!(lists("10.0.0.7:18180") && !lists("10.0.0.7:28180"));
}

#[test]
fn a_refusal_names_both_addresses_and_where_they_come_from() {
    let addresses = AddressPair {
        url: "http://staging",
        admin_url: "http://127.0.0.1:18181",
        origins: AddressOrigins {
            url: AddressOrigin::Flag,
            admin: AddressOrigin::Default,
        },
    };
    let both = [
        "http://staging (--url)",
        "http://127.0.0.1:18181 (the default of --admin-url)",
    ];
    for agreement in [
        AddressAgreement::Different("their ids differ".to_owned()),
        AddressAgreement::Unknown("no answer".to_owned()),
    ] {
        let refusal = addresses.admit(&agreement, INSPECTION).unwrap_err();
        let refusal = refusal.to_string();
        assert!(both.iter().all(|it| refusal.contains(it)), "{refusal}");
    }
}
