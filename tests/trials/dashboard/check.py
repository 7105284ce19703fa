#!/usr/bin/env python3
"""The dashboard in a real browser: every view and its main action, against three nodes.

Needs Debian's `chromium`, and a Python with the packages of cli/tests/support/issuer.txt.
"""

import argparse
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import curating
import merged
import operating
import pictures
import reading
import writing
from browser import INSECURE_HOST, Tab, launch
from claims import MARKUP, SOURCES, write_imports
from playwright.sync_api import sync_playwright
from proxy import dashboard_port
from stage import Stage

sys.path.append(str(Path(__file__).resolve().parents[1]))
from issuer import start_issuer
from nodes import Cluster, Processes, find_stemedb

GRANTS = "groups=maps: read geo://"


def claims_are_imported(stage: Stage, tab: Tab) -> None:
    tab.open("")
    pictures.look_at(tab, "empty", stage.pictures)
    stage.command("identity", "add")
    for file in write_imports(stage.cluster.processes.work):
        stage.command("import", file)
    # A search waits for the text indexes, which the facets do not.
    stage.ask("/v1/terms")
    # The titles of sources reach a node a little later than their claims.
    stage.wait_for("/v1/query", *(f'"title": "{title}"' for title in (*SOURCES, MARKUP)))


# Each check finds the cluster as those before it have left it.
CHECKS: tuple[Callable[[Stage, Tab], None], ...] = (
    reading.an_empty_database_says_how_to_fill_it,
    claims_are_imported,
    reading.the_first_load_is_small_and_every_file_is_served,
    reading.find_shows_what_is_here_and_narrows_by_facets,
    reading.a_new_user_learns_who_disagrees_since_when_and_why,
    reading.a_tie_is_marked_and_shares_are_the_same_in_the_queue,
    reading.the_overview_shows_content_after_one_count,
    reading.a_claim_opens_to_its_proof_and_a_forged_one_fails,
    reading.a_view_shows_its_command_and_its_json,
    reading.a_subject_has_a_line_for_each_predicate,
    reading.the_table_is_filtered_sorted_saved_and_opens_its_cells,
    reading.sources_are_ranked_and_each_has_a_profile,
    reading.changes_are_summed_up_and_the_feed_is_live,
    reading.text_that_tries_to_be_markup_stays_text,
    writing.a_reader_corrects_votes_and_retracts_with_a_key_that_stays,
    writing.a_curator_works_through_the_queue_by_keyboard,
    writing.a_curator_publishes_a_name_and_decides_anew,
    writing.a_decision_on_one_period_leaves_the_others,
    writing.the_queue_keeps_a_row_until_its_years_are_decided,
    writing.the_queue_offers_whole_lists,
    writing.a_new_claim_may_name_its_period,
    writing.a_curator_prefers_a_source_sees_its_effect_and_undoes_it,
    curating.the_queue_reads_on_and_takes_a_value_that_nobody_states,
    curating.decisions_are_listed_in_pages_and_undone,
    curating.a_review_is_judged_by_keys_and_ends_with_a_rule,
    curating.typed_values_take_the_form_of_the_choices,
    curating.a_preferred_source_keeps_predicates_together,
    curating.an_alias_takes_a_subject_by_the_name_that_is_shown,
    curating.a_share_beside_an_opposing_source_is_never_a_bare_100,
    reading.who_only_cites_a_source_is_named,
    reading.a_day_in_a_condition_is_the_readers_day,
    merged.the_owner_of_a_merge_answers_pairs_and_undoes_a_join,
    writing.learning_begins,
    operating.it_works_under_the_path_of_a_proxy,
    operating.an_insecure_origin_reads_and_says_why_it_cannot_sign,
    writing.learning_ranks_the_sources,
    pictures.every_view_is_accessible_and_fits_a_telephone,
    pictures.the_navigation_has_room_on_a_telephone,
    reading.the_table_puts_names_first_and_lines_up_numbers,
    writing.a_blocked_key_is_told_that_its_undo_and_its_claim_do_not_count,
    operating.the_cluster_is_shown_with_its_quarantine,
    operating.nodes_go_by_address_with_latencies_and_true_advice_on_backups,
    operating.a_key_with_one_prefix_sees_only_that,
    operating.a_login_returns_to_its_view_and_ends_with_its_key,
    operating.disks_backups_and_rates_show_behind_a_load_balancer,
    operating.an_operator_reads_keys_and_audit_and_watches_a_node_die,
)


def main() -> None:
    arguments = argparse.ArgumentParser(description=__doc__)
    arguments.add_argument("--pictures", type=Path, help="a folder for pictures of each view")
    arguments.add_argument(
        "--checkout",
        action="store_true",
        help="takes the page's files from this checkout, not from the node",
    )
    options = arguments.parse_args()
    login = {"ISSUER": start_issuer({"ann": "maps"}), "CLIENT_SECRET": "none", "GRANTS": GRANTS}
    settings = {f"STEMEDB_LOGIN_{name}": value for name, value in login.items()}
    settings["STEMEDB_HTTP_HOSTS"] = INSECURE_HOST
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-dashboard-") as work,
        Processes(Path(work)) as processes,
        sync_playwright() as playwright,
    ):
        cluster = Cluster(find_stemedb(), processes, 3, more=settings)
        cluster.own = {node: {"STEMEDB_ZONE": zone} for node, zone in enumerate("abc")}
        cluster.found()
        with dashboard_port(cluster.ports[0]["BIND"], options.checkout) as port:
            run_checks(Stage(cluster, launch(playwright), port, options.pictures))


def run_checks(stage: Stage) -> None:
    tab = stage.tab()
    for check in CHECKS:
        begun = time.monotonic()
        check(stage, tab)
        tab.check_errors()
        print(f"{check.__name__.replace('_', ' ')} ({time.monotonic() - begun:.1f} s)", flush=True)


if __name__ == "__main__":
    main()
