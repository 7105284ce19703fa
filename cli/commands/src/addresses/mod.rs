//! Keeps a command from acting on another database than the one that the user named.
//!
//! `--url` and `--admin-url` are set apart from each other, so one of them may be left over from
//! work on another database. [`AgreementCheck`] says how sure a command must be that they agree,
//! and [`AddressAgreement`] finds out whether they do.

mod agreement;
mod database;
#[cfg(test)]
mod tests;

pub(crate) use agreement::AddressAgreement;
pub(crate) use database::NamedDatabase;

use terminal::connection::{AddressOrigin, AddressOrigins};
use terminal::console::warn;
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// What a command does through the admin listener.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AdminPurpose {
    /// Whether the command changes nothing.
    pub(crate) only_inspects: bool,
    /// Whether it is about the node that it asks, and leaves the cluster as it is.
    pub(crate) is_about_one_node: bool,
    /// Whether it also uses the client listener, so that it needs both addresses.
    pub(crate) also_uses_url: bool,
}

/// How sure a command must be that the admin listener belongs to the database at `--url`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AgreementCheck {
    /// The admin address alone names the database.
    None,
    /// The command goes on unless the addresses are known to differ.
    NotRefuted,
    /// The command goes on only if the addresses are known to agree.
    Proven,
}

impl AgreementCheck {
    /// The check for a command whose addresses have these origins.
    pub(crate) fn of(origins: AddressOrigins, purpose: AdminPurpose) -> Self {
        use AddressOrigin::{Default, Environment, Flag};
        let is_harmless = purpose.only_inspects || purpose.is_about_one_node;
        match (origins.url, origins.admin) {
            _ if purpose.also_uses_url => Self::Proven,
            (Default, _) | (Environment, Flag) => Self::None,
            (Flag, Flag) => Self::NotRefuted,
            // Operators must see their cluster while its load balancer is down.
            (Environment, Environment) if is_harmless => Self::NotRefuted,
            (Flag, Default | Environment) | (Environment, Default | Environment) => Self::Proven,
        }
    }
}

/// The two addresses of a command, for messages.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AddressPair<'a> {
    pub(crate) url: &'a str,
    pub(crate) admin_url: &'a str,
    pub(crate) origins: AddressOrigins,
}

impl AddressPair<'_> {
    /// Fails unless `agreement` is enough for the command. Warns if the command goes on with an
    /// admin listener that the user may not have meant.
    pub(crate) fn admit(
        &self,
        agreement: &AddressAgreement,
        purpose: AdminPurpose,
    ) -> Result<(), CommandFailure> {
        let (url, admin) = self.described();
        let AddressOrigins {
            url: url_origin,
            admin: admin_origin,
        } = self.origins;
        match agreement {
            AddressAgreement::SameNode => {}
            AddressAgreement::SameCluster => {
                if purpose.is_about_one_node && url_origin > admin_origin {
                    warn(&format!(
                        "this is about the node at {admin}, and not about the one at {url}, which \
                         is in the same cluster; --admin-url names another node"
                    ));
                }
            }
            AddressAgreement::Different(how) => {
                return Err(CommandFailure::Usage(format!(
                    "{admin} belongs to another cluster than {url}: {}. Nothing was done; name \
                     one database with --url and --admin-url",
                    harmless(how)
                )));
            }
            AddressAgreement::Unknown(why) => {
                let doubt = format!(
                    "cannot tell whether {admin} belongs to the same cluster as {url}: {}",
                    harmless(why)
                );
                if AgreementCheck::of(self.origins, purpose) == AgreementCheck::Proven {
                    let remedy = match purpose.also_uses_url {
                        true => "",
                        false => "; if you mean that admin listener, name it with --admin-url",
                    };
                    let refusal = format!("{doubt}. Nothing was done{remedy}");
                    return Err(CommandFailure::Failed(refusal));
                }
                if admin_origin != AddressOrigin::Flag || !purpose.only_inspects {
                    warn(&doubt);
                }
            }
        }
        Ok(())
    }

    /// The URL and the admin address, each with its origin.
    fn described(&self) -> (String, String) {
        let describe = |address: &str, origin, flag: &str, variable: &str| {
            let address = harmless(address);
            match origin {
                AddressOrigin::Default => format!("{address} (the default of {flag})"),
                AddressOrigin::Environment => format!("{address} ({variable})"),
                AddressOrigin::Flag => format!("{address} ({flag})"),
            }
        };
        let AddressOrigins { url, admin } = self.origins;
        (
            describe(self.url, url, "--url", "STEMEDB_URL"),
            describe(self.admin_url, admin, "--admin-url", "STEMEDB_ADMIN_URL"),
        )
    }
}
