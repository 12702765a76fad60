/* Three nodes in one process: formation, following, leadership and membership changes. */
#include "harness.h"

enum { NODES = 3 };
/* Under valgrind on a busy machine, the first handshake and the first snapshot each
 * take minutes. */
enum { READY_MS = 600000 };

typedef struct {
  libraft_node *node[NODES + 1];
  libraft_group *group[NODES + 1];
  memory *memory[NODES + 1];
  const char *directory[NODES + 1];
  char address[NODES + 1][64];
  libraft_initial_member members[NODES];
  uint64_t election_ticks, proposal_timeout_ms;
} cluster;

static void start_member(cluster *c, int i, size_t initial_members) {
  libraft_group_options options;
  libraft_state_machine machine;
  c->memory[i] = memory_new();
  machine = memory_machine(c->memory[i]);
  OK(libraft_group_options_init(&options));
  options.group_id = 1;
  options.proposal_timeout_ms = c->proposal_timeout_ms;
  options.initial_members = initial_members > 0 ? c->members : NULL;
  options.initial_members_count = initial_members;
  OK(libraft_group_start(c->node[i], &options, &machine, &c->group[i], &failure));
}

static void open_member(cluster *c, int i) {
  c->directory[i] = fresh_directory();
  libraft_node_options options = node_options((uint64_t)i + 1, c->directory[i]);
  options.tick_ms = CLUSTER_TICK_MS;
  options.election_ticks = c->election_ticks;
  OK(libraft_node_open(&options, &c->node[i], &failure));
  node_address(c->node[i], c->address[i], sizeof(c->address[i]));
}

static cluster *form_with(uint64_t election_ticks, uint64_t proposal_timeout_ms) {
  cluster *c = calloc(1, sizeof(*c));
  CHECK(c != NULL);
  c->election_ticks = election_ticks;
  c->proposal_timeout_ms = proposal_timeout_ms;
  for (int i = 0; i < NODES; i++) {
    open_member(c, i);
    c->members[i].node_id = (uint64_t)i + 1;
    c->members[i].address = c->address[i];
  }
  for (int i = 0; i < NODES; i++) {
    start_member(c, i, NODES);
  }
  for (int i = 0; i < NODES; i++) {
    OK(libraft_group_wait_ready(c->group[i], READY_MS, &failure));
  }
  return c;
}

/* A cluster with a stable leader. */
static cluster *form(void) { return form_with(LONG_ELECTION_TICKS, 60000); }

static void close_member(cluster *c, int i) {
  if (c->node[i] != NULL) {
    OK(libraft_node_close(c->node[i], &failure));
    libraft_group_free(c->group[i]);
    libraft_node_free(c->node[i]);
    memory_free(c->memory[i]);
    c->node[i] = NULL;
  }
}

static void close_cluster(cluster *c) {
  for (int i = 0; i <= NODES; i++) {
    close_member(c, i);
  }
  free(c);
}

/* The position of the node that reports itself as leader. */
static int leader_of(cluster *c) {
  for (;;) {
    for (int i = 0; i <= NODES; i++) {
      libraft_group_status info;
      if (c->node[i] == NULL) {
        continue;
      }
      OK(libraft_group_status_init(&info));
      OK(libraft_group_get_status(c->group[i], &info, &failure));
      if (info.role == LIBRAFT_ROLE_LEADER) {
        return i;
      }
    }
  }
}

static void propose_until_it_works(libraft_group *group, const char *text) {
  for (;;) {
    libraft_error *error = NULL;
    int32_t code = libraft_group_propose_wait(group, text, strlen(text), NULL, NULL, NULL, &error);
    record_code(code);
    int32_t retriable = libraft_error_retriable(error);
    if (code != LIBRAFT_OK && !retriable) {
      fprintf(stderr, "%s\n", libraft_error_message(error));
    }
    libraft_error_free(error);
    if (code == LIBRAFT_OK) {
      return;
    }
    CHECK(retriable);
  }
}

static void change_membership(cluster *c, const libraft_change *changes, size_t count) {
  OK(libraft_group_change_membership_wait(c->group[leader_of(c)], changes, count, &failure));
}

static void all_members_apply_the_same_whoever_proposes(void) {
  cluster *c = form();
  for (int i = 0; i < NODES; i++) {
    for (int j = 0; j < 10; j++) {
      propose_until_it_works(c->group[i], i == 0 ? "a" : i == 1 ? "b" : "c");
    }
  }
  for (int i = 0; i < NODES; i++) {
    OK(libraft_group_read_index_wait(c->group[i], NULL, &failure));
    CHECK_EQ(c->memory[i]->entries, 30);
    CHECK(memcmp(c->memory[i]->bytes, c->memory[0]->bytes, 30) == 0);
  }
  libraft_members *members = NULL;
  OK(libraft_group_members(c->group[1], &members, &failure));
  CHECK_EQ(libraft_members_count(members), NODES);
  libraft_members_free(members);
  close_cluster(c);
}

static void a_follower_forwards_a_membership_change_but_not_a_transfer(void) {
  cluster *c = form();
  int leader = leader_of(c), follower = (leader + 1) % NODES;
  libraft_change change = {LIBRAFT_CHANGE_DEMOTE, 0, (uint64_t)follower + 1, NULL, {0}, 0};
  libraft_error *error = NULL;
  uint64_t node_id = 0;
  const char *address = NULL;
  int32_t code =
      libraft_group_transfer_leadership_wait(c->group[follower], change.node_id, &error);
  record_code(code);
  CHECK_EQ(code, LIBRAFT_ERR_NOT_LEADER);
  CHECK_EQ(libraft_error_leader(error, &node_id, &address), LIBRAFT_OK);
  CHECK_EQ(node_id, leader + 1);
  CHECK(strcmp(address, c->address[leader]) == 0);
  libraft_error_free(error);
  OK(libraft_group_change_membership_wait(c->group[follower], &change, 1, &failure));
  libraft_members *members = NULL;
  OK(libraft_group_members(c->group[leader], &members, &failure));
  for (size_t i = 0; i < NODES; i++) {
    const libraft_member *member = libraft_members_at(members, i);
    CHECK_EQ(member->role == LIBRAFT_MEMBER_LEARNER, member->node_id == change.node_id);
  }
  libraft_members_free(members);
  close_cluster(c);
}

static void leadership_moves_to_where_it_is_asked_to(void) {
  cluster *c = form();
  recorder r = RECORDER;
  libraft_completer completer = recording_completer(0);
  int leader = leader_of(c), next = (leader + 1) % NODES;
  propose_until_it_works(c->group[leader], "x");
  EXPECT(LIBRAFT_ERR_UNKNOWN_MEMBER,
         libraft_group_transfer_leadership_wait(c->group[leader], 77, &failure));
  OK(libraft_group_transfer_leadership_wait(c->group[leader], (uint64_t)next + 1, &failure));
  propose_until_it_works(c->group[next], "y");
  CHECK_EQ(leader_of(c), next);
  OK(libraft_group_transfer_leadership(c->group[next], (uint64_t)leader + 1, &completer, &r,
                                       &failure));
  gate_wait(&r.done, 1);
  CHECK_EQ(r.last.code, LIBRAFT_OK);
  close_cluster(c);
}

/* The events for snapshot transfers between the nodes. */
typedef struct {
  gate sending, receiving, installed;
  uint64_t peer;
} transfers;

static void on_transfer_event(void *user_data, const libraft_event *event) {
  transfers *t = user_data;
  if (event->kind == LIBRAFT_EVENT_SNAPSHOT_SENDING ||
      event->kind == LIBRAFT_EVENT_SNAPSHOT_RECEIVING) {
    CHECK_EQ(event->node_id, t->peer);
    CHECK(event->index > 0);
    gate_pass(event->kind == LIBRAFT_EVENT_SNAPSHOT_SENDING ? &t->sending : &t->receiving);
  }
  if (event->kind == LIBRAFT_EVENT_SNAPSHOT_INSTALLED) {
    gate_pass(&t->installed);
  }
}

static void a_member_is_added_caught_up_promoted_and_removed(void) {
  static transfers at_leader = {GATE, GATE, GATE, NODES + 1}, at_joiner = {GATE, GATE, GATE, 0};
  cluster *c = form();
  recorder r = RECORDER;
  libraft_completer completer = recording_completer(0);
  int leader = leader_of(c);
  libraft_group *group = c->group[leader];
  for (int i = 0; i < 20; i++) {
    propose_until_it_works(group, "before");
  }
  open_member(c, NODES);
  start_member(c, NODES, 0);
  EXPECT(LIBRAFT_ERR_TIMEOUT, libraft_group_wait_ready(c->group[NODES], 50, &failure));
  at_joiner.peer = (uint64_t)leader + 1;
  OK(libraft_group_set_event_callback(group, on_transfer_event, &at_leader, NULL, &failure));
  OK(libraft_group_set_event_callback(c->group[NODES], on_transfer_event, &at_joiner, NULL,
                                      &failure));

  libraft_change add = {LIBRAFT_CHANGE_ADD_LEARNER, 0, NODES + 1, c->address[NODES], {0}, 0};
  OK(libraft_group_change_membership(group, &add, 1, &completer, &r, &failure));
  gate_wait(&r.done, 1);
  CHECK_EQ(r.last.code, LIBRAFT_OK);
  OK(libraft_group_wait_ready(c->group[NODES], READY_MS, &failure));
  gate_wait(&at_leader.sending, 1);
  gate_wait(&at_joiner.receiving, 1);
  gate_wait(&at_joiner.installed, 1);
  propose_until_it_works(group, "after");
  OK(libraft_group_read_index_wait(c->group[NODES], NULL, &failure));
  CHECK_EQ(c->memory[NODES]->length, c->memory[leader]->length);
  CHECK(memcmp(c->memory[NODES]->bytes, c->memory[leader]->bytes, c->memory[leader]->length) == 0);

  libraft_change change[2] = {{LIBRAFT_CHANGE_PROMOTE, 0, NODES + 1, NULL, {0}, 0},
                              {LIBRAFT_CHANGE_REMOVE, 0, 0, NULL, {0}, 0}};
  change[1].node_id = (uint64_t)((leader + 1) % NODES) + 1;
  change_membership(c, change, 2);
  libraft_members *members = NULL;
  OK(libraft_group_members(group, &members, &failure));
  CHECK_EQ(libraft_members_count(members), NODES);
  for (size_t i = 0; i < NODES; i++) {
    CHECK(libraft_members_at(members, i)->node_id != change[1].node_id);
    CHECK_EQ(libraft_members_at(members, i)->role, LIBRAFT_MEMBER_VOTER);
  }
  libraft_members_free(members);
  propose_until_it_works(group, "end");
  close_cluster(c);
}

static void impossible_changes_are_refused(void) {
  cluster *c = form();
  libraft_group *group = c->group[leader_of(c)];
  libraft_change change = {LIBRAFT_CHANGE_REMOVE, 0, 99, NULL, {0}, 0};
  EXPECT(LIBRAFT_ERR_UNKNOWN_MEMBER,
         libraft_group_change_membership_wait(group, &change, 1, &failure));
  libraft_change none[NODES];
  for (int i = 0; i < NODES; i++) {
    libraft_change remove = {LIBRAFT_CHANGE_REMOVE, 0, (uint64_t)i + 1, NULL, {0}, 0};
    none[i] = remove;
  }
  EXPECT(LIBRAFT_ERR_MEMBERSHIP_INVALID,
         libraft_group_change_membership_wait(group, none, NODES, &failure));
  libraft_change stranger = {LIBRAFT_CHANGE_ADD_VOTER, 0, 50, "127.0.0.1:1", {0}, 0};
  EXPECT(LIBRAFT_ERR_UNREACHABLE,
         libraft_group_change_membership_wait(group, &stranger, 1, &failure));
  close_cluster(c);
}

static void a_node_that_is_not_the_one_to_be_added_is_refused(void) {
  cluster *c = form();
  libraft_group *group = c->group[leader_of(c)];
  libraft_change mistaken = {LIBRAFT_CHANGE_ADD_VOTER, 0, 50, c->address[0], {0}, 0};
  EXPECT(LIBRAFT_ERR_HANDSHAKE_REFUSED,
         libraft_group_change_membership_wait(group, &mistaken, 1, &failure));

  libraft_node_options options = node_options(50, fresh_directory());
  libraft_node *foreign = NULL;
  char address[64];
  options.cluster = "another";
  OK(libraft_node_open(&options, &foreign, &failure));
  node_address(foreign, address, sizeof(address));
  libraft_change add = {LIBRAFT_CHANGE_ADD_VOTER, 0, 50, address, {0}, 0};
  EXPECT(LIBRAFT_ERR_HANDSHAKE_REFUSED,
         libraft_group_change_membership_wait(group, &add, 1, &failure));
  OK(libraft_node_close(foreign, &failure));
  libraft_node_free(foreign);
  propose_until_it_works(group, "x");
  close_cluster(c);
}

static void a_second_change_is_refused_while_one_is_under_way(void) {
  cluster *c = form();
  recorder first = RECORDER, second = RECORDER;
  blocker until_both_are_asked_for = BLOCKER;
  libraft_completer completer = recording_completer(0);
  libraft_group *group = c->group[leader_of(c)];
  libraft_change change = {LIBRAFT_CHANGE_SET_ADDRESS, 0, 1, c->address[0], {0}, 0};
  block_event_loop(group, &until_both_are_asked_for);
  OK(libraft_group_change_membership(group, &change, 1, &completer, &first, &failure));
  OK(libraft_group_change_membership(group, &change, 1, &completer, &second, &failure));
  gate_pass(&until_both_are_asked_for.go_on);
  gate_wait(&second.done, 1);
  CHECK_EQ(second.last.code, LIBRAFT_ERR_MEMBERSHIP_BUSY);
  CHECK_EQ(second.last.outcome, LIBRAFT_OUTCOME_REJECTED);
  gate_wait(&first.done, 1);
  CHECK_EQ(first.last.code, LIBRAFT_OK);
  change_membership(c, &change, 1);
  close_cluster(c);
}

static void on_failed_event(void *user_data, const libraft_event *event) {
  if (event->kind == LIBRAFT_EVENT_FAILED) {
    gate_pass(user_data);
  }
}

static void a_member_that_was_removed_says_so(void) {
  static gate failed = GATE;
  cluster *c = form();
  int leader = leader_of(c), removed = (leader + 1) % NODES;
  libraft_change remove = {LIBRAFT_CHANGE_REMOVE, 0, (uint64_t)removed + 1, NULL, {0}, 0};
  OK(libraft_group_set_event_callback(c->group[removed], on_failed_event, &failed, NULL,
                                      &failure));
  change_membership(c, &remove, 1);
  gate_wait(&failed, 1);
  EXPECT(LIBRAFT_ERR_REMOVED,
         libraft_group_propose_wait(c->group[removed], "x", 1, NULL, NULL, NULL, &failure));
  EXPECT(LIBRAFT_ERR_REMOVED, libraft_group_wait_ready(c->group[removed], 60000, &failure));
  propose_until_it_works(c->group[leader], "y");
  close_cluster(c);
}

static void existing_data_wins_over_initial_members(void) {
  cluster *c = form();
  libraft_group_options options;
  libraft_group *group = NULL;
  memory *m = memory_new();
  libraft_state_machine machine = memory_machine(m);
  libraft_initial_member other[2] = {{1, NULL, {0, 0}}, {9, "127.0.0.1:9", {0, 0}}};
  other[0].address = c->address[0];
  OK(libraft_group_stop(c->group[0], &failure));
  OK(libraft_group_options_init(&options));
  options.group_id = 1;
  options.initial_members = other;
  options.initial_members_count = 2;
  OK(libraft_group_start(c->node[0], &options, &machine, &group, &failure));
  OK(libraft_group_wait_ready(group, READY_MS, &failure));
  libraft_members *members = NULL;
  OK(libraft_group_members(group, &members, &failure));
  CHECK_EQ(libraft_members_count(members), NODES);
  libraft_members_free(members);
  libraft_group_free(group);
  close_cluster(c);
  memory_free(m);
}

static void initial_members_without_this_node_are_refused(void) {
  libraft_node *node = open_node(1, fresh_directory());
  libraft_group_options options;
  libraft_group *group = NULL;
  memory *m = memory_new();
  libraft_state_machine machine = memory_machine(m);
  libraft_initial_member other = {2, "127.0.0.1:9", {0, 0}};
  OK(libraft_group_options_init(&options));
  options.group_id = 1;
  options.initial_members = &other;
  options.initial_members_count = 1;
  int32_t code = libraft_group_start(node, &options, &machine, &group, NULL);
  if (code == LIBRAFT_OK) {
    code = libraft_group_wait_ready(group, 60000, NULL);
  }
  record_code(code);
  CHECK_EQ(code, LIBRAFT_ERR_INITIAL_MEMBERS_CONFLICT);
  OK(libraft_node_close(node, &failure));
  libraft_group_free(group);
  libraft_node_free(node);
  memory_free(m);
}

static void a_group_that_forms_says_so(void) {
  libraft_node *node = open_node(1, fresh_directory());
  libraft_group_options options;
  libraft_group_status info;
  libraft_group *group = NULL;
  memory *m = memory_new();
  libraft_state_machine machine = memory_machine(m);
  char address[64];
  node_address(node, address, sizeof(address));
  libraft_initial_member members[2] = {{1, NULL, {0, 0}}, {2, "127.0.0.1:9", {0, 0}}};
  members[0].address = address;
  OK(libraft_group_options_init(&options));
  options.group_id = 1;
  options.initial_members = members;
  options.initial_members_count = 2;
  OK(libraft_group_start(node, &options, &machine, &group, &failure));
  EXPECT(LIBRAFT_ERR_TIMEOUT, libraft_group_wait_ready(group, 100, &failure));
  EXPECT(LIBRAFT_ERR_FORMING, libraft_group_take_snapshot_wait(group, NULL, &failure));
  OK(libraft_group_status_init(&info));
  OK(libraft_group_get_status(group, &info, &failure));
  CHECK_EQ(info.role, LIBRAFT_ROLE_FORMING);
  OK(libraft_node_close(node, &failure));
  libraft_group_free(group);
  libraft_node_free(node);
  memory_free(m);
}

static void without_a_majority_a_proposal_fails_in_time_and_its_outcome_is_told(void) {
  cluster *c = form_with(SHORT_ELECTION_TICKS, 5000);
  int leader = leader_of(c);
  libraft_error *error = NULL;
  close_member(c, (leader + 1) % NODES);
  close_member(c, (leader + 2) % NODES);
  int32_t code = libraft_group_propose_wait(c->group[leader], "x", 1, NULL, NULL, NULL, &error);
  record_code(code);
  CHECK(code == LIBRAFT_ERR_TIMEOUT || code == LIBRAFT_ERR_OUTCOME_LOST ||
        code == LIBRAFT_ERR_NO_LEADER || code == LIBRAFT_ERR_NOT_LEADER);
  if (code == LIBRAFT_ERR_TIMEOUT || code == LIBRAFT_ERR_OUTCOME_LOST) {
    CHECK_EQ(libraft_error_outcome(error), LIBRAFT_OUTCOME_UNKNOWN);
    CHECK_EQ(libraft_error_retriable(error), 0);
  }
  libraft_error_free(error);
  /* By now it has stepped down. */
  code = libraft_group_propose_wait(c->group[leader], "x", 1, NULL, NULL, NULL, NULL);
  record_code(code);
  CHECK(code == LIBRAFT_ERR_NO_LEADER || code == LIBRAFT_ERR_TIMEOUT);
  close_cluster(c);
}

static int metrics_have(libraft_node *node, const char *line) {
  libraft_bytes *text = NULL;
  OK(libraft_node_metrics(node, &text, &failure));
  int found = memmem(libraft_bytes_data(text), libraft_bytes_len(text), line, strlen(line)) != NULL;
  libraft_bytes_free(text);
  return found;
}

static void metrics_tell_the_leader_and_the_calls(void) {
  cluster *c = form();
  propose_until_it_works(c->group[0], "x");
  libraft_node *leader = c->node[leader_of(c)];
  CHECK(metrics_have(leader, "libraft_group_is_leader{group=\"1\"} 1\n"));
  /* The leader counts its voters once per tick. */
  for (int polls = 0; !metrics_have(leader, "libraft_group_failures_tolerated{group=\"1\"} 1\n"); polls++) {
    CHECK(polls < 6000);
    usleep(10000);
  }
  close_cluster(c);
}

static void health_tells_whether_a_node_serves_and_why_not(void) {
  cluster *c = form();
  int32_t healthy = 0, can_stop = 0;
  for (int polls = 0; !healthy || !can_stop; polls++) {
    CHECK(polls < 6000);
    usleep(10000);
    OK(libraft_node_health(c->node[0], &healthy, &can_stop, NULL, &failure));
  }
  OK(libraft_group_stop(c->group[0], &failure));
  libraft_bytes *problems = NULL;
  OK(libraft_node_health(c->node[0], &healthy, NULL, &problems, &failure));
  const char *expected = "no group runs on this node\n";
  CHECK(!healthy && libraft_bytes_len(problems) == strlen(expected));
  CHECK(memcmp(libraft_bytes_data(problems), expected, strlen(expected)) == 0);
  libraft_bytes_free(problems);
  close_cluster(c);
}

static void the_cluster_key_is_changed_while_the_cluster_works(void) {
  cluster *c = form();
  char new_key[LIBRAFT_CLUSTER_KEY_BYTES], keys[2 * LIBRAFT_CLUSTER_KEY_BYTES + 1];
  OK(libraft_generate_cluster_key(new_key, sizeof new_key, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_SIZE, libraft_generate_cluster_key(new_key, 8, &failure));
  /* Accept the new key everywhere, then use it everywhere, then refuse the old one. */
  for (int step = 0; step < 3; step++) {
    snprintf(keys, sizeof keys, "%s %s", step == 0 ? cluster_key : new_key,
             step == 0 ? new_key : step == 1 ? cluster_key : "");
    for (int i = 0; i < NODES; i++) {
      OK(libraft_node_set_credentials(c->node[i], keys, NULL, NULL, NULL, &failure));
      propose_until_it_works(c->group[i], "x");
    }
  }
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT,
         libraft_node_set_credentials(c->node[0], "a password", NULL, NULL, NULL, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT,
         libraft_node_set_credentials(c->node[0], NULL, "no-such.pem", NULL, NULL, &failure));
  close_cluster(c);
}

static void a_node_takes_a_list_of_cluster_keys(void) {
  const char *keys[2] = {cluster_key, cluster_key};
  libraft_node *node = NULL;
  libraft_node_options options = node_options(1, fresh_directory());
  options.cluster_keys_count = 2;
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_node_open(&options, &node, &failure));
  options.cluster_keys = keys; /* Beside `cluster_key`. */
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_node_open(&options, &node, &failure));
  options.cluster_key = NULL;
  keys[1] = NULL;
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_node_open(&options, &node, &failure));
  keys[1] = "a password";
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_node_open(&options, &node, &failure));
  keys[1] = cluster_key;
  OK(libraft_node_open(&options, &node, &failure));
  /* A node with plain connections would refuse this. */
  OK(libraft_node_set_credentials(node, cluster_key, NULL, NULL, NULL, &failure));
  OK(libraft_node_close(node, &failure));
  libraft_node_free(node);
}

int main(void) {
  OK(libraft_generate_cluster_key(cluster_key, sizeof cluster_key, &failure));
  RUN(metrics_tell_the_leader_and_the_calls);
  RUN(health_tells_whether_a_node_serves_and_why_not);
  RUN(the_cluster_key_is_changed_while_the_cluster_works);
  RUN(a_node_takes_a_list_of_cluster_keys);
  RUN(all_members_apply_the_same_whoever_proposes);
  RUN(a_follower_forwards_a_membership_change_but_not_a_transfer);
  RUN(leadership_moves_to_where_it_is_asked_to);
  RUN(a_member_is_added_caught_up_promoted_and_removed);
  RUN(impossible_changes_are_refused);
  RUN(a_node_that_is_not_the_one_to_be_added_is_refused);
  RUN(a_second_change_is_refused_while_one_is_under_way);
  RUN(a_member_that_was_removed_says_so);
  RUN(existing_data_wins_over_initial_members);
  RUN(initial_members_without_this_node_are_refused);
  RUN(a_group_that_forms_says_so);
  /* This test has a short election timeout. Under valgrind on a busy machine, a TLS handshake takes
   * longer than that. */
  cluster_key[0] = 0;
  RUN(without_a_majority_a_proposal_fails_in_time_and_its_outcome_is_told);
  return 0;
}
