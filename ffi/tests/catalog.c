/* The catalog: groups that are created, moved and deleted, and nodes that are drained. */
#include "harness.h"

enum { NODES = 3, CATALOG_ID = 1, ROOM = 7, MACHINES_MAX = 64 };
/* Under valgrind on a busy machine, the first handshake takes minutes. */
enum { READY_MS = 600000 };

typedef enum { WORKS, FAILS, SETS_NOTHING, SETS_NO_APPLY } behaviour;

/* A node, and the context of its factory. */
typedef struct {
  libraft_node *node;
  libraft_catalog *catalog;
  const char *directory, *address;
  pthread_mutex_t mutex;
  behaviour next_start, next_delete;
  memory *machines[MACHINES_MAX], *newest;
  size_t machines_count;
  uint64_t deleted_generation;
  libraft_replica *last_replica;
  gate deleted, destroyed;
  uint64_t opened;
} host;

typedef struct {
  host hosts[NODES];
  libraft_initial_member voters[NODES];
  size_t voters_count;
} cluster;

static int32_t start(void *user_data, libraft_request *request, const libraft_catalog_group *group,
                     libraft_replica *replica) {
  host *h = user_data;
  libraft_group_options options;
  int32_t code = LIBRAFT_OK;
  CHECK(group->size >= sizeof(*group) && group->data_len == 4 && !strcmp(group->data, "room"));
  OK(libraft_group_options_init(&options));
  options.group_id = group->group_id;
  options.proposal_timeout_ms = 60000;
  pthread_mutex_lock(&h->mutex);
  EXPECT(LIBRAFT_ERR_WOULD_DEADLOCK, libraft_catalog_delete_group_wait(h->catalog, ROOM, &failure));
  h->last_replica = replica;
  if (h->next_start != SETS_NOTHING) {
    CHECK(h->machines_count < MACHINES_MAX);
    h->newest = h->machines[h->machines_count++] = memory_new();
    libraft_state_machine machine = memory_machine(h->newest);
    machine.apply = h->next_start == SETS_NO_APPLY ? NULL : machine.apply;
    code = libraft_replica_set(replica, &options, &machine, NULL);
  }
  if (h->next_start == FAILS) {
    OK(libraft_request_set_message(request, "the rooms are full", &failure));
    code = LIBRAFT_ERR_IO;
  }
  pthread_mutex_unlock(&h->mutex);
  return code;
}

static int32_t delete_state(void *user_data, libraft_request *request,
                            const libraft_catalog_group *group) {
  host *h = user_data;
  CHECK(group->group_id == ROOM && group->members_count == 0 && !strcmp(group->data, "room"));
  pthread_mutex_lock(&h->mutex);
  CHECK(h->newest == NULL || gate_passed(&h->newest->destroyed) == 1);
  int fails = h->next_delete == FAILS;
  h->deleted_generation = group->generation;
  pthread_mutex_unlock(&h->mutex);
  if (fails) {
    OK(libraft_request_set_message(request, "the room is locked", &failure));
    return LIBRAFT_ERR_IO;
  }
  gate_pass(&h->deleted);
  return LIBRAFT_OK;
}

static void destroy(void *user_data) { gate_pass(&((host *)user_data)->destroyed); }

static libraft_group_factory factory_of(host *h) {
  libraft_group_factory factory;
  OK(libraft_group_factory_init(&factory));
  factory.user_data = h;
  factory.destroy = destroy;
  factory.start = start;
  factory.delete_state = delete_state;
  return factory;
}

static libraft_group_options catalog_options(const cluster *c) {
  libraft_group_options options;
  OK(libraft_group_options_init(&options));
  options.group_id = CATALOG_ID;
  options.initial_members = c->voters;
  options.initial_members_count = c->voters_count;
  options.proposal_timeout_ms = READY_MS;
  return options;
}

static void open_host(cluster *c, size_t i) {
  host *h = &c->hosts[i];
  libraft_node_options options = node_options(i + 1, h->directory);
  libraft_group_options voters = catalog_options(c);
  libraft_group_factory factory = factory_of(h);
  options.listen_address = h->address;
  options.tick_ms = CLUSTER_TICK_MS;
  options.election_ticks = c->voters_count > 1 ? LONG_ELECTION_TICKS : SHORT_ELECTION_TICKS;
  OK(libraft_node_open(&options, &h->node, &failure));
  pthread_mutex_lock(&h->mutex);
  OK(libraft_catalog_start(h->node, &voters, &factory, &h->catalog, &failure));
  pthread_mutex_unlock(&h->mutex);
  h->opened++;
}

/* The factory is destroyed by the close, although the handle of its catalog still exists. */
static void close_host(host *h) {
  CHECK_EQ(gate_passed(&h->destroyed), h->opened - 1);
  OK(libraft_node_close(h->node, &failure));
  CHECK_EQ(gate_passed(&h->destroyed), h->opened);
  libraft_catalog_free(h->catalog);
  libraft_node_free(h->node);
  while (h->machines_count > 0) {
    memory_free(h->machines[--h->machines_count]);
  }
  h->newest = NULL;
}

static cluster *form(size_t count) {
  cluster *c = calloc(1, sizeof(*c));
  CHECK(c != NULL);
  c->voters_count = count;
  for (size_t i = 0; i < count; i++) {
    c->hosts[i] = (host){.directory = fresh_directory(), .address = fresh_address(),
                         .mutex = PTHREAD_MUTEX_INITIALIZER, .deleted = GATE, .destroyed = GATE};
    c->voters[i] = (libraft_initial_member){i + 1, c->hosts[i].address, {0, 0}};
  }
  for (size_t i = 0; i < count; i++) {
    open_host(c, i);
  }
  for (size_t i = 0; i < count; i++) {
    OK(libraft_catalog_wait_ready(c->hosts[i].catalog, READY_MS, &failure));
  }
  return c;
}

static void close_cluster(cluster *c) {
  for (size_t i = 0; i < c->voters_count; i++) {
    close_host(&c->hosts[i]);
  }
  free(c);
}

/* A group on the first nodes. */
static libraft_group_spec room(size_t members_count) {
  static const uint64_t members[] = {1, 2, 3};
  libraft_group_spec spec;
  OK(libraft_group_spec_init(&spec));
  spec.group_id = ROOM;
  spec.members = members;
  spec.members_count = members_count;
  spec.data = "room";
  spec.data_len = 4;
  return spec;
}

/* Appends a text to the room, and checks the whole state on this node. */
static void append(host *h, const char *text, const char *expected) {
  libraft_group *group = NULL;
  OK(libraft_node_group(h->node, ROOM, &group, &failure));
  OK(libraft_group_wait_ready(group, READY_MS, &failure));
  OK(libraft_group_propose_wait(group, text, strlen(text), NULL, NULL, NULL, &failure));
  libraft_group_free(group);
  CHECK_EQ(h->newest->length, strlen(expected));
  CHECK(memcmp(h->newest->bytes, expected, strlen(expected)) == 0);
}

static void check_running(host *h, int has_room) {
  const uint64_t *ids = NULL;
  size_t count = 0;
  libraft_bytes *owner = NULL;
  OK(libraft_node_groups(h->node, &ids, &count, &owner, &failure));
  CHECK_EQ(count, 1 + has_room);
  CHECK(ids[0] == CATALOG_ID && (!has_room || ids[1] == ROOM));
  libraft_bytes_free(owner);
}

static libraft_node_status status_of(host *h) {
  libraft_node_status status;
  OK(libraft_node_status_init(&status));
  OK(libraft_node_get_status(h->node, &status, &failure));
  return status;
}

static void pause_or_fail(time_t begun) {
  CHECK(time(NULL) - begun < READY_MS / 1000);
  usleep(10000);
}

static void wait_for_problem(host *h, const char *text) {
  for (time_t begun = time(NULL);; pause_or_fail(begun)) {
    libraft_bytes *problems = NULL;
    OK(libraft_node_health(h->node, NULL, NULL, &problems, &failure));
    int is_there = memmem(libraft_bytes_data(problems), libraft_bytes_len(problems), text,
                          strlen(text)) != NULL;
    libraft_bytes_free(problems);
    if (is_there) {
      return;
    }
  }
}

static void behave(host *h, behaviour next_start, behaviour next_delete) {
  pthread_mutex_lock(&h->mutex);
  h->next_start = next_start;
  h->next_delete = next_delete;
  pthread_mutex_unlock(&h->mutex);
}

static void a_group_is_created_while_a_member_is_down_and_starts_there_when_it_returns(void) {
  cluster *c = form(NODES);
  libraft_group_spec spec = room(NODES);
  const libraft_catalog_group *group = NULL;
  const libraft_catalog_groups *all = NULL;
  libraft_bytes *owner = NULL, *list_owner = NULL;
  close_host(&c->hosts[2]);
  OK(libraft_catalog_create_group_wait(c->hosts[1].catalog, &spec, &group, &owner, &failure));
  CHECK(group->group_id == ROOM && group->generation > 0 && !strcmp(group->data, "room"));
  CHECK(group->members_count == NODES && group->members[0] == 1 && group->members[2] == 3);
  CHECK(group->settled == 1 && group->leaving_count == 0 && group->problem[0] == '\0');
  append(&c->hosts[1], "a", "a");

  open_host(c, 2);
  OK(libraft_catalog_wait_ready(c->hosts[2].catalog, READY_MS, &failure));
  check_running(&c->hosts[2], 1);
  append(&c->hosts[2], "b", "ab");
  OK(libraft_catalog_list_groups_wait(c->hosts[2].catalog, &all, &list_owner, &failure));
  CHECK(all->groups_count == 1 && all->groups[0]->generation == group->generation);
  libraft_bytes_free(owner);
  libraft_bytes_free(list_owner);
  close_cluster(c);
}

static void a_replica_moves_with_its_state_and_a_deleted_group_begins_empty_again(void) {
  cluster *c = form(NODES);
  host *one = &c->hosts[0], *two = &c->hosts[1], *three = &c->hosts[2];
  libraft_group_spec spec = room(1);
  const libraft_catalog_group *group = NULL;
  libraft_bytes *owner = NULL;
  const uint64_t last_two[] = {3, 2};
  OK(libraft_catalog_create_group_wait(one->catalog, &spec, NULL, NULL, &failure));
  append(one, "a", "a");
  OK(libraft_catalog_move_replica_wait(two->catalog, ROOM, 1, 2, &group, &owner, &failure));
  CHECK(group->members_count == 1 && group->members[0] == 2);
  append(two, "b", "ab");
  gate_wait(&one->deleted, 1);
  CHECK_EQ(one->deleted_generation, group->generation);
  check_running(one, 0);
  libraft_bytes_free(owner);

  OK(libraft_catalog_set_members_wait(three->catalog, ROOM, last_two, 2, NULL, NULL, &failure));
  append(three, "c", "abc");
  CHECK_EQ(gate_passed(&two->deleted), 0);
  OK(libraft_catalog_delete_group_wait(one->catalog, ROOM, &failure));
  CHECK(gate_passed(&two->deleted) == 1 && gate_passed(&three->deleted) == 1);
  check_running(three, 0);

  spec = room(NODES);
  OK(libraft_catalog_create_group_wait(three->catalog, &spec, NULL, NULL, &failure));
  append(three, "d", "d");
  close_cluster(c);
}

static void a_drained_node_leads_nothing_until_it_is_undrained(void) {
  cluster *c = form(2);
  host *one = &c->hosts[0];
  recorder r = RECORDER;
  libraft_completer completer = recording_completer(0);
  libraft_group_spec spec = room(2);
  OK(libraft_catalog_create_group_wait(one->catalog, &spec, NULL, NULL, &failure));
  OK(libraft_node_drain_wait(one->node, READY_MS, &failure));
  CHECK(status_of(one).drained == 1);
  for (time_t begun = time(NULL); status_of(&c->hosts[1]).led_groups != 2;) {
    pause_or_fail(begun);
  }
  /* Both are drained, so one of them has to lead. */
  EXPECT(LIBRAFT_ERR_TIMEOUT, libraft_node_drain_wait(c->hosts[1].node, 1, &failure));
  OK(libraft_node_undrain(one->node, &failure));
  OK(libraft_node_drain(c->hosts[1].node, READY_MS, &completer, &r, &failure));
  gate_wait(&r.done, 1);
  CHECK(r.last.code == LIBRAFT_OK && status_of(one).drained == 0);
  for (time_t begun = time(NULL); status_of(one).led_groups != 2;) {
    pause_or_fail(begun);
  }
  close_cluster(c);
}

static void a_callback_that_fails_is_named_by_the_health_and_repeated(void) {
  cluster *c = form(1);
  host *h = &c->hosts[0];
  recorder r = RECORDER;
  libraft_completer completer = recording_completer(0);
  libraft_group_spec spec = room(1);
  behave(h, FAILS, FAILS);
  OK(libraft_catalog_create_group(h->catalog, &spec, &completer, &r, &failure));
  wait_for_problem(h, "the rooms are full");
  EXPECT(LIBRAFT_ERR_OPEN_FAILED, libraft_catalog_wait_ready(h->catalog, READY_MS, &failure));
  behave(h, SETS_NOTHING, FAILS);
  wait_for_problem(h, "it has not called libraft_replica_set");
  behave(h, SETS_NO_APPLY, FAILS);
  wait_for_problem(h, "needs apply");
  behave(h, WORKS, FAILS);
  gate_wait(&r.done, 1);
  CHECK_EQ(r.last.code, LIBRAFT_OK);
  append(h, "a", "a");

  memory *late = memory_new();
  libraft_state_machine machine = memory_machine(late);
  libraft_group_options options = catalog_options(c);
  EXPECT(LIBRAFT_ERR_INVALID_HANDLE,
         libraft_replica_set(h->last_replica, &options, &machine, &failure));
  memory_free(late);

  OK(libraft_catalog_delete_group(h->catalog, ROOM, &completer, &r, &failure));
  wait_for_problem(h, "the room is locked");
  CHECK_EQ(gate_passed(&r.done), 1);
  behave(h, WORKS, WORKS);
  gate_wait(&r.done, 2);
  CHECK(r.last.code == LIBRAFT_OK && gate_passed(&h->deleted) == 1);

  /* A callback that waits to be repeated does not keep the factory beyond the close. */
  behave(h, FAILS, WORKS);
  OK(libraft_catalog_create_group(h->catalog, &spec, &completer, &r, &failure));
  wait_for_problem(h, "the rooms are full");
  close_cluster(c);
  gate_wait(&r.done, 3);
  CHECK(r.last.code == LIBRAFT_ERR_STOPPED || r.last.code == LIBRAFT_ERR_CLOSED);
}

static void expect_one_room(void *user_data, const libraft_completion *completions, size_t count) {
  const libraft_catalog_groups *all = (const void *)completions->result;
  CHECK(count == 1 && completions->code == LIBRAFT_OK);
  CHECK(all->groups_count == 1 && all->groups[0]->group_id == ROOM);
  gate_pass(user_data);
}

static void mistakes_are_refused_and_a_refused_factory_is_destroyed(void) {
  cluster *c = form(1);
  host *h = &c->hosts[0], other = {.destroyed = GATE};
  libraft_catalog *catalog = h->catalog, *second = NULL;
  libraft_group_options options = catalog_options(c);
  libraft_group_factory factory = factory_of(&other);
  options.group_id = 2;
  EXPECT(LIBRAFT_ERR_GROUP_EXISTS,
         libraft_catalog_start(h->node, &options, &factory, &second, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT,
         libraft_catalog_start(NULL, &options, &factory, &second, &failure));
  factory.start = NULL;
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT,
         libraft_catalog_start(h->node, &options, &factory, &second, &failure));
  CHECK(gate_passed(&other.destroyed) == 3 && second == NULL);

  libraft_group_spec spec = room(2);
  EXPECT(LIBRAFT_ERR_UNKNOWN_MEMBER,
         libraft_catalog_create_group_wait(catalog, &spec, NULL, NULL, &failure));
  spec.members = NULL;
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT,
         libraft_catalog_create_group(catalog, &spec, NULL, NULL, &failure));
  spec = room(1);
  OK(libraft_catalog_create_group_wait(catalog, &spec, NULL, NULL, &failure));
  EXPECT(LIBRAFT_ERR_GROUP_EXISTS,
         libraft_catalog_create_group_wait(catalog, &spec, NULL, NULL, &failure));
  EXPECT(LIBRAFT_ERR_GROUP_NOT_FOUND, libraft_catalog_delete_group_wait(catalog, 8, &failure));

  recorder r = RECORDER;
  libraft_completer completer = recording_completer(0);
  OK(libraft_catalog_move_replica(catalog, ROOM, 1, 2, &completer, &r, &failure));
  gate_wait(&r.done, 1);
  CHECK_EQ(r.last.code, LIBRAFT_ERR_UNKNOWN_MEMBER);
  OK(libraft_catalog_set_members(catalog, ROOM, NULL, 0, &completer, &r, &failure));
  gate_wait(&r.done, 2);
  CHECK_EQ(r.last.code, LIBRAFT_ERR_INVALID_ARGUMENT);
  completer.callback = expect_one_room;
  OK(libraft_catalog_list_groups(catalog, &completer, &r.done, &failure));
  gate_wait(&r.done, 3);

  /* Stopping the catalog destroys its factory, and leaves the room running. */
  libraft_group *own = NULL;
  OK(libraft_catalog_get_group(catalog, &own, &failure));
  OK(libraft_group_stop(own, &failure));
  libraft_group_free(own);
  gate_wait(&h->destroyed, 1);
  EXPECT(LIBRAFT_ERR_STOPPED, libraft_catalog_delete_group_wait(catalog, ROOM, &failure));
  append(h, "a", "a");
  libraft_catalog_free(catalog);
  EXPECT(LIBRAFT_ERR_INVALID_HANDLE, libraft_catalog_wait_ready(catalog, 1, &failure));
  OK(libraft_node_close(h->node, &failure));
  EXPECT(LIBRAFT_ERR_CLOSED, libraft_node_undrain(h->node, &failure));
  libraft_node_free(h->node);
  memory_free(h->newest);
  CHECK_EQ(gate_passed(&h->destroyed), 1);
  free(c);
}

int main(void) {
  RUN(mistakes_are_refused_and_a_refused_factory_is_destroyed);
  RUN(a_callback_that_fails_is_named_by_the_health_and_repeated);
  RUN(a_group_is_created_while_a_member_is_down_and_starts_there_when_it_returns);
  RUN(a_replica_moves_with_its_state_and_a_deleted_group_begins_empty_again);
  RUN(a_drained_node_leads_nothing_until_it_is_undrained);
  return 0;
}
