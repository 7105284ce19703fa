//! Signed receipts: the nodes that have a record on their disks sign for it, and `record verify
//! --bundle` checks that without a node.

use model::{AgentId, RecordId, Signature, StorageProof};
use node::serve::VerifyReport;
use serde_json::Value;
use std::fs;
use std::path::Path;
use terminal::failure::CommandFailure;

/// The JSON field of a write receipt that holds the nodes' signatures.
const SIGNED_BY: &str = "signed_by";

/// Writes a receipt to a file.
pub(crate) fn keep(receipt: &Value, path: &Path) -> Result<(), CommandFailure> {
    if list(receipt).is_empty() {
        let why = "the claim is stored, but no node signed a receipt: retry, or upgrade the nodes";
        return Err(CommandFailure::Failed(why.to_owned()));
    }
    let failed = |error| CommandFailure::of(format!("cannot write {}", path.display()), &error);
    fs::write(path, format!("{receipt:#}\n")).map_err(failed)
}

/// Whether a document is a receipt that nodes signed.
pub(crate) fn is_one(document: &Value) -> bool {
    document.get(SIGNED_BY).is_some()
}

/// Checks each signature of a receipt. Also returns the signers, so that the user can check that
/// they are nodes of the cluster.
pub(crate) fn verify(receipt: &Value) -> (VerifyReport, Vec<String>) {
    let id = receipt.get("id").and_then(Value::as_str);
    let Some(id) = id.and_then(RecordId::from_hex) else {
        let problems = vec!["the receipt has no record id".to_owned()];
        let report = VerifyReport {
            problems,
            ..VerifyReport::default()
        };
        return (report, Vec::new());
    };
    let mut report = VerifyReport::default();
    let mut signers = Vec::new();
    let mut signatures = 0;
    for (place, signed) in list(receipt).iter().enumerate() {
        let proof = proof(signed).filter(|proof| proof.holds(id));
        let Some(proof) = proof else {
            let problem = format!("{SIGNED_BY}[{place}] does not verify");
            report.problems.push(problem);
            continue;
        };
        let node = proof.node.to_string();
        // Count each node once: a repeated signature does not prove a second copy.
        if !signers.contains(&node) {
            signatures += 1;
            signers.push(node);
        }
    }
    let said = receipt.get("received_at");
    let is_signed = |signed: &Value| signed.get("received_at") == said;
    if said.is_some() && signatures > 0 && !list(receipt).iter().any(is_signed) {
        let problem = "received_at is not what the nodes signed";
        report.problems.push(problem.to_owned());
    }
    if signatures == 0 && report.problems.is_empty() {
        report
            .problems
            .push("no node signed the receipt".to_owned());
    }
    report.counts = vec![("signatures", signatures)];
    (report, signers)
}

fn list(receipt: &Value) -> &[Value] {
    let signed = receipt.get(SIGNED_BY).and_then(Value::as_array);
    signed.map_or(&[], Vec::as_slice)
}

fn proof(signed: &Value) -> Option<StorageProof> {
    let text = |name| signed.get(name).and_then(Value::as_str);
    Some(StorageProof {
        node: AgentId::from_hex(text("node")?)?,
        received_at: text("received_at")?.parse().ok()?,
        epoch: signed.get("epoch")?.as_u64()?,
        signature: Signature::from_hex(text("signature")?)?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use ed25519_dalek::SigningKey;
    use model::Stamp;
    use serde_json::json;

    #[test]
    fn a_receipt_holds_until_one_digit_of_it_changes() {
        let id = RecordId([7; 32]);
        let key = SigningKey::from_bytes(&[1; 32]);
        let proof = StorageProof::sign(id, Stamp::new(5, 1).unwrap(), 3, &key);
        let signed = |epoch| {
            json!({"node": proof.node.to_string(), "received_at": "5.1", "epoch": epoch,
                "signature": proof.signature.to_string()})
        };
        let receipt =
            |id: RecordId, signed: &[Value]| json!({"id": id.to_string(), "signed_by": signed});
        let (report, signers) = verify(&receipt(id, &[signed(3)]));
        assert_eq!(
            (report.problems.len(), signers),
            (0, vec![proof.node.to_string()])
        );

        let wrong = [
            (
                receipt(id, &[signed(3), signed(4)]),
                "signed_by[1] does not verify",
            ),
            (
                receipt(RecordId([8; 32]), &[signed(3)]),
                "signed_by[0] does not verify",
            ),
            (receipt(id, &[json!({})]), "signed_by[0] does not verify"),
            (receipt(id, &[]), "no node signed the receipt"),
            (
                json!({"id": "7", "signed_by": []}),
                "the receipt has no record id",
            ),
        ];
        let mut late = receipt(id, &[signed(3)]);
        late["received_at"] = json!("6.0");
        let wrong = wrong
            .into_iter()
            .chain([(late, "received_at is not what the nodes signed")]);
        for (receipt, problem) in wrong {
            assert_eq!(verify(&receipt).0.problems, [problem]);
        }
    }
}
