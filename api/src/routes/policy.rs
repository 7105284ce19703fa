//! The guards that apply to each route.
//!
//! A route gets all guards without being named anywhere. This file lists the exemptions, each with
//! its reason.

use axum::http::Method;

/// The part of a node's HTTP interface that a route belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RouteGroup {
    /// The routes in the OpenAPI document of the client listener.
    Client,
    /// The routes in the OpenAPI document of the admin listener.
    Admin,
    /// Static files, and paths that match no route.
    Files,
}

/// The guards that the middleware applies to a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct RoutePolicy {
    /// Whether the request needs a valid key. Without one, no quota applies.
    pub(super) needs_key: bool,
    /// Whether web pages other than the console are refused, even with a key.
    pub(super) is_for_operators: bool,
    pub(super) limits: RouteLimits,
    pub(super) audit: RouteAudit,
    pub(super) revocation: RevocationEffect,
}

/// The limits on a request. All variants except `None` include the client's quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RouteLimits {
    /// The request takes an in-flight slot, and its response must begin within `request_ms_max`.
    /// If its client has a processing time limit, it waits for a turn.
    All,
    /// A write waits for no turn: its body may arrive slowly, and would hold up the client's reads.
    Write,
    /// A download may be of any size, so it has no timeout and waits for no turn. Downloads and
    /// uploads together get at most half of the in-flight slots.
    Download,
    /// An upload is limited like a download, but its time is not charged: the client sets its pace.
    Upload,
    /// A subscription mostly waits, so its time is not charged. The database has the slots for it.
    Subscription,
    /// The request is served however busy the node or the key is.
    None,
}

/// The entries that a request leaves in the audit log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RouteAudit {
    /// The request is logged. If it names a subject or a prefix, that subject's team sees it too.
    All,
    /// The request is logged, but no team sees it.
    WithoutTeams,
    /// The request is logged only if it is refused because of its sender.
    Refusals,
}

/// The effect on a request under way when its key is revoked, expires or loses rights.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RevocationEffect {
    /// The request fails. A response that has begun is aborted, so that it does not look complete.
    Abort,
    /// The request is aborted only after a few seconds.
    AbortLater,
    /// The request fails, or a response that has begun ends without an error.
    Close,
    /// The request runs to its end.
    None,
}

impl RoutePolicy {
    const GUARDED: Self = Self {
        needs_key: true,
        is_for_operators: false,
        limits: RouteLimits::All,
        audit: RouteAudit::All,
        revocation: RevocationEffect::Abort,
    };
    const PUBLIC: Self = Self {
        needs_key: false,
        is_for_operators: false,
        limits: RouteLimits::None,
        audit: RouteAudit::Refusals,
        revocation: RevocationEffect::None,
    };

    /// Returns the guards for a request. `route` is the pattern that its path matched.
    pub(super) fn of(group: RouteGroup, method: &Method, route: &str) -> Self {
        let is_post = method == Method::POST;
        let mut policy = Self::GUARDED;
        match route {
            // Files, probes and the description of the API hold no claims.
            _ if group == RouteGroup::Files => policy = Self::PUBLIC,
            "/v1/health" | "/v1/ready" | "/v1/openapi.json" => policy = Self::PUBLIC,
            // Monitoring matters most under overload, and its polls would flood the audit log.
            "/metrics"
            | "/v1/admin/authorities"
            | "/v1/admin/cluster"
            | "/v1/admin/keys"
            | "/v1/admin/nodes"
            | "/v1/admin/ok-to-stop"
            | "/v1/admin/repair"
            | "/v1/admin/status"
                if !is_post =>
            {
                policy.limits = RouteLimits::None;
                policy.audit = RouteAudit::Refusals;
            }
            // The client has no key yet.
            "/v1/login" => {
                policy.needs_key = false;
                policy.audit = RouteAudit::WithoutTeams;
                policy.revocation = RevocationEffect::None;
            }
            // The request revokes its own key.
            "/v1/logout" => policy.revocation = RevocationEffect::None,
            // These frequent queries are logged with their answers, and need no second entry.
            "/v1/query"
            | "/v1/skeptic"
            | "/v1/layered"
            | "/v1/constraints"
            | "/v1/sources/{id}/impact" => policy.audit = RouteAudit::Refusals,
            // A search of a team's audit log must not add to its own results.
            "/v1/audit" => policy.audit = RouteAudit::WithoutTeams,
            // These routes write one record.
            "/v1/aliases" | "/v1/assert" | "/v1/epoch" | "/v1/gold" | "/v1/outcomes"
            | "/v1/predicates" | "/v1/retract" | "/v1/rules" | "/v1/sources" | "/v1/vote"
                if is_post =>
            {
                policy.limits = RouteLimits::Write
            }
            // Records after a revocation are refused at once, but the client needs the receipts of
            // the earlier ones.
            "/v1/records" if is_post => {
                policy.limits = RouteLimits::Upload;
                policy.revocation = RevocationEffect::AbortLater;
            }
            "/v1/records" | "/v1/table.csv" | "/v1/table.parquet" => {
                policy.limits = RouteLimits::Download;
            }
            // A subscriber resumes from its cursor after any end, and then learns the reason.
            "/v1/feed" | "/v1/table/changes" => {
                policy.limits = RouteLimits::Subscription;
                policy.revocation = RevocationEffect::Close;
            }
            _ => {}
        }
        // The console is a web page, and logs in and out.
        if group == RouteGroup::Admin && !matches!(route, "/v1/login" | "/v1/logout") {
            policy.is_for_operators = true;
            // Operators must be able to repair an overloaded node.
            policy.limits = RouteLimits::None;
            // A change must not stop halfway, and may end its own key. So its key is checked for
            // the last time when its body has arrived.
            if is_post {
                policy.revocation = RevocationEffect::None;
            }
        }
        policy
    }
}

impl RouteLimits {
    /// Whether the request is an upload or a download.
    pub(super) fn is_transfer(self) -> bool {
        matches!(self, Self::Download | Self::Upload)
    }

    /// Whether the request's time counts towards its client's processing time limit.
    pub(super) fn is_timed(self) -> bool {
        !matches!(self, Self::Upload | Self::Subscription)
    }
}
