//! How [`Membership`] handles a packet, a timer and a stall.

use super::effects::GossipEffects;
use super::packet::GossipPacket;
use super::timers::{DueTimer, SuspicionEnd};
use super::{DropReason, FocaGossip, MemberIdentity, Membership, Output, gossip};
use crate::timing::GossipPace;
use crate::{Millis, NodeGeneration, NodeId};
use foca::{Member, State, Timer};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

/// How often to reconsider declaring a suspected node down, while this node's own poor health
/// postpones the decision.
const VERDICT_RECHECK: Millis = Millis(100);

impl Membership {
    /// Notices a stall of this node by a late timer.
    pub(super) fn notice_stall(&mut self, now: Millis, out: &mut Vec<Output>) {
        let late = self.timers.next().map_or(Millis(0), |due| now - due);
        if late < self.settings.stall_min {
            return;
        }
        tracing::debug!(
            late_ms = late.0,
            "node stalled, pending suspicions are postponed"
        );
        self.timers.shift(late + self.settings.probe_rtt);
        self.health.stood_still();
        let friends = self
            .up
            .values()
            .take(self.settings.indirect_probes.get())
            .copied()
            .collect();
        self.announce_to(friends, now, out);
    }

    /// Handles a datagram, or counts why it was dropped.
    pub(super) fn receive(
        &mut self,
        from: SocketAddr,
        bytes: &[u8],
        now: Millis,
        out: &mut Vec<Output>,
    ) {
        if let Err(reason) = self.take_in(bytes, now, out) {
            self.refused.count(reason, from);
        }
    }

    fn take_in(
        &mut self,
        bytes: &[u8],
        now: Millis,
        out: &mut Vec<Output>,
    ) -> Result<(), DropReason> {
        let packet = GossipPacket::read(self.seal.open(bytes)?, self.foca.identity())
            .ok_or(DropReason::Malformed)?;
        let sender = packet.header.src;
        let own = self.own();
        if sender.id == own.id && sender.gossip != own.gossip {
            self.duplicate = Some(sender);
        }
        self.admit(&packet)?;
        self.note(&packet, now);
        let outranking = self.outranking(&packet.header.src);
        let mut effects = GossipEffects::default();
        let taken = self.foca.handle_data(packet.plain(), &mut effects);
        self.perform(effects, now, out);
        self.announce_to(outranking.into_iter().collect(), now, out);
        self.outrank(now, out);
        taken.map_err(|_senseless| DropReason::Malformed)
    }

    /// Checks whether foca may handle a packet.
    fn admit(&self, packet: &GossipPacket) -> Result<(), DropReason> {
        let sender = packet.header.src.id;
        if packet.names().any(MemberIdentity::is_anybody) {
            return Err(DropReason::Malformed);
        }
        if sender == self.own().id {
            return Err(DropReason::Ourselves);
        }
        let known = self.foca.iter_membership_state();
        if known.len() + self.lost.len() + packet.names().count() <= self.settings.members_max {
            return Ok(());
        }
        let named = packet
            .names()
            .map(|named| named.id)
            .filter(|node| *node != self.own().id);
        let known = known
            .map(|member| member.id().id)
            .chain(self.lost.keys().copied());
        let all: BTreeSet<NodeId> = known.chain(named).collect();
        if all.len() > self.settings.members_max {
            Err(DropReason::Full)
        } else {
            Ok(())
        }
    }

    /// Records details of a gossip packet that the foca library does not track, such as when its
    /// sender was last heard.
    fn note(&mut self, packet: &GossipPacket, now: Millis) {
        let sender = packet.header.src.id;
        self.health.received(sender);
        self.received.insert(sender, now);
        let own = *self.own();
        let named = packet
            .members
            .iter()
            .map(Member::id)
            .chain([&packet.header.dst]);
        let generation = named
            .filter(|named| named.id == own.id)
            .map(|named| named.generation)
            .max();
        self.own_generation_received = self
            .own_generation_received
            .max(generation.unwrap_or_default());
        for member in packet
            .members
            .iter()
            .filter(|member| *member.id() == own && member.state() == State::Suspect)
        {
            if member.incarnation() >= self.contradicted {
                self.contradicted = member.incarnation().saturating_add(1);
                self.health.was_suspected();
            }
        }
    }

    /// Returns the sender's identity with a higher generation than it claims, if this node knows
    /// one. Greeting that identity tells the sender which generation to exceed; otherwise it would
    /// count up by one per round trip.
    fn outranking(&self, sender: &MemberIdentity) -> Option<MemberIdentity> {
        let mut known = self.foca.iter_membership_state().map(|member| *member.id());
        let later =
            known.find(|known| known.id == sender.id && known.generation > sender.generation);
        later.map(|later| MemberIdentity {
            gossip: sender.gossip,
            ..later
        })
    }

    /// Takes a generation above the one that the others know of this node. Theirs is higher if the
    /// clock went back between two starts.
    fn outrank(&mut self, now: Millis, out: &mut Vec<Output>) {
        let own = *self.own();
        if self.own_generation_received > own.generation {
            self.go_on_as(own, now, out);
        }
    }

    /// Introduces this node again, with a later generation than any that the others know.
    pub(super) fn go_on_as(&mut self, own: MemberIdentity, now: Millis, out: &mut Vec<Output>) {
        let generation = NodeGeneration(
            self.own_generation_received
                .max(own.generation)
                .0
                .saturating_add(1),
        );
        self.call(now, out, |foca, effects| {
            foca.change_identity(MemberIdentity { generation, ..own }, effects)
        });
    }

    /// Forgets non-members that have been down for a while: removed nodes, and those that never
    /// joined. One that comes back is heard again, and so learns of its removal.
    fn forget_departed(&mut self, now: Millis, out: &mut Vec<Output>) {
        let is_stranger = |node: &_| !self.members.is_empty() && !self.members.contains_key(node);
        let since = |node| (node, self.departed.get(&node).copied().unwrap_or(now));
        let (due, departed): (BTreeMap<_, _>, _) = (self.down().filter(is_stranger).map(since))
            .partition(|(_, since)| now - *since >= self.settings.forget_after);
        self.departed = departed;
        self.lost.retain(|node, _| !due.contains_key(node));
        self.received.retain(|node, _| !due.contains_key(node));
        let known = self.foca.iter_membership_state().map(|member| *member.id());
        for member in Vec::from_iter(known.filter(|member| due.contains_key(&member.id))) {
            self.call(now, out, |foca, effects| {
                foca.handle_timer(Timer::RemoveDown(member), effects)
            });
        }
    }

    /// Adds a seed, if there is room, and greets it.
    pub(super) fn add_seed(&mut self, seed: SocketAddr, now: Millis, out: &mut Vec<Output>) {
        if self.seeds.len() < self.settings.seeds_max {
            self.seeds.insert(seed);
        }
        if seed != self.own().gossip {
            self.announce_to(vec![MemberIdentity::anybody_at(seed)], now, out);
        }
    }

    /// Carries out all timers that are due.
    pub(super) fn fire_what_is_due(&mut self, now: Millis, out: &mut Vec<Output>) {
        while let Some(due) = self.timers.take(now) {
            match due {
                DueTimer::Foca(timer) => self.fire(timer, now, out),
                DueTimer::Verdict(verdict) => self.judge(verdict, now, out),
                DueTimer::Announce => {
                    self.forget_departed(now, out);
                    self.announce(now, out);
                }
            }
        }
    }

    fn fire(&mut self, timer: Timer<MemberIdentity>, now: Millis, out: &mut Vec<Output>) {
        let goes_round = matches!(timer, Timer::SendIndirectProbe { .. });
        let begins = matches!(timer, Timer::ProbeRandomMember(_));
        let effects = self.call(now, out, |foca, effects| foca.handle_timer(timer, effects));
        if begins && let Some(next) = effects.asked.last() {
            self.health.probed(effects.suspects, next.id);
        }
        if goes_round && !effects.asked.is_empty() {
            self.health.goes_round();
            self.announce_to(effects.asked, now, out);
        }
    }

    /// Decides on a suspected node that did not answer in time, or waits while this node is
    /// unhealthy itself.
    ///
    /// foca must not get the timer of a refuted suspicion: it would tell the node that refuted it
    /// that it is down (2.0.0).
    fn judge(&mut self, verdict: SuspicionEnd, now: Millis, out: &mut Vec<Output>) {
        let SuspicionEnd {
            member,
            incarnation,
            since,
            ..
        } = verdict;
        let stands = |other: &Member<MemberIdentity>| {
            *other.id() == member
                && other.incarnation() == incarnation
                && other.state() == State::Suspect
        };
        if !self.foca.iter_members().any(stands) {
            return;
        }
        if self.received.values().all(|at| *at < since) {
            return self.begin_anew();
        }
        let time = Millis(self.settings.suspicion.0 * self.health.timeout_factor());
        if since + time > now {
            return self
                .timers
                .set(now + VERDICT_RECHECK, DueTimer::Verdict(verdict));
        }
        self.call(now, out, |foca, effects| {
            foca.handle_timer(verdict.timer(), effects)
        });
    }

    /// Resets the view of the other nodes. None of them was heard, so this node is cut off, or all
    /// others are gone. It spreads no suspicion, and looks for the others under a later generation.
    /// They accept that one, whatever they thought of this node.
    fn begin_anew(&mut self) {
        tracing::info!("no other node was heard from, restarting membership");
        let own = *self.own();
        let generation = NodeGeneration(own.generation.0.saturating_add(1));
        self.lost.extend(
            self.foca
                .iter_membership_state()
                .map(|member| (member.id().id, *member.id())),
        );
        self.foca = gossip(
            MemberIdentity { generation, ..own },
            &self.settings,
            &mut self.chance,
        );
        self.timers.forget_gossip();
        self.changed = true;
    }

    /// Greets the addresses of seeds and of members that are not up, and the nodes that were lost.
    /// (foca itself greets the nodes that it considers down.)
    fn announce(&mut self, now: Millis, out: &mut Vec<Output>) {
        self.timers
            .set(now + self.settings.announce_period, DueTimer::Announce);
        let there: BTreeSet<SocketAddr> = self
            .up
            .values()
            .chain([self.own()])
            .map(|member| member.gossip)
            .collect();
        let missing = self.missing_members().map(|(_, address)| address);
        let known: BTreeSet<SocketAddr> = self.seeds.iter().copied().chain(missing).collect();
        let lost = self.lost.values().copied();
        self.announce_to(
            known
                .difference(&there)
                .copied()
                .map(MemberIdentity::anybody_at)
                .chain(lost)
                .collect(),
            now,
            out,
        );
    }

    pub(super) fn announce_to(
        &mut self,
        others: Vec<MemberIdentity>,
        now: Millis,
        out: &mut Vec<Output>,
    ) {
        for other in others {
            self.call(now, out, |foca, effects| foca.announce(other, effects));
        }
    }

    /// Calls foca, and carries out the effects that it asks for.
    fn call(
        &mut self,
        now: Millis,
        out: &mut Vec<Output>,
        act: impl FnOnce(&mut FocaGossip, &mut GossipEffects) -> Result<(), foca::Error>,
    ) -> StepResult {
        let mut effects = GossipEffects::default();
        report(act(&mut self.foca, &mut effects));
        let done = StepResult {
            asked: effects.sends.iter().map(|(to, _)| *to).collect(),
            suspects: effects.suspects(),
        };
        self.perform(effects, now, out);
        done
    }

    /// Seals and emits packets, and sets timers. A suspicion or a loss is gossiped at once.
    fn perform(&mut self, mut effects: GossipEffects, now: Millis, out: &mut Vec<Output>) {
        if effects.suspects() || effects.went {
            report(self.foca.gossip(&mut effects));
        }
        self.changed |= effects.changed;
        for (to, plain) in effects.sends {
            out.push(Output::Send {
                to: to.gossip,
                bytes: self.seal.seal(&plain),
            });
        }
        for (after, timer) in effects.timers {
            let at = now + Millis::from(after) + delay(&timer, self.pace);
            self.timers.set(at, due(timer, now));
        }
    }

    /// Reports all changes since the last time.
    pub(super) fn report_changes(&mut self, out: &mut Vec<Output>) {
        let own = *self.own();
        if own != self.reported {
            (self.reported, self.contradicted) = (own, 0);
            out.push(Output::Renewed(own));
        }
        if !std::mem::take(&mut self.changed) {
            return;
        }
        for member in self.foca.iter_membership_state() {
            self.lost.remove(&member.id().id);
        }
        let present = self.foca.iter_members().map(|member| *member.id());
        let up = present.map(|member| (member.id, member)).collect();
        let before = std::mem::replace(&mut self.up, up);
        out.extend(
            before
                .keys()
                .filter(|node| !self.up.contains_key(node))
                .map(|node| Output::Down(*node)),
        );
        for (node, member) in &self.up {
            match before.get(node) {
                None => out.push(Output::Up(*member)),
                Some(known) if known != member => out.push(Output::Changed(*member)),
                Some(_) => {}
            }
        }
    }
}

/// The result of a call to foca.
struct StepResult {
    asked: Vec<MemberIdentity>,
    suspects: bool,
}

/// The extra delay that `pace` adds to a foca timer. foca's own periods cannot change while it
/// runs.
fn delay(timer: &Timer<MemberIdentity>, pace: GossipPace) -> Millis {
    match timer {
        Timer::ProbeRandomMember(_) => pace.probe_delay(),
        Timer::SendIndirectProbe { .. } => pace.farthest,
        Timer::ChangeSuspectToDown { .. } => pace.suspicion_delay(),
        Timer::PeriodicAnnounce(_)
        | Timer::PeriodicAnnounceDown(_)
        | Timer::PeriodicGossip(_)
        | Timer::RemoveDown(_) => Millis(0),
    }
}

fn due(timer: Timer<MemberIdentity>, now: Millis) -> DueTimer {
    match timer {
        Timer::ChangeSuspectToDown {
            member_id: member,
            incarnation,
            token,
        } => DueTimer::Verdict(SuspicionEnd {
            member,
            incarnation,
            token,
            since: now,
        }),
        Timer::ProbeRandomMember(_)
        | Timer::SendIndirectProbe { .. }
        | Timer::PeriodicAnnounce(_)
        | Timer::PeriodicAnnounceDown(_)
        | Timer::PeriodicGossip(_)
        | Timer::RemoveDown(_) => DueTimer::Foca(timer),
    }
}

/// An error of foca outside a packet means that a timer came for a state that has ended. foca
/// recovers by itself.
fn report(result: Result<(), foca::Error>) {
    if let Err(error) = result {
        tracing::debug!(%error, "gossip protocol error; continuing");
    }
}
