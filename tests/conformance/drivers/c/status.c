#define _GNU_SOURCE
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "host.h"

static const char *const ROLES[] = {"forming", "follower", "pre_candidate", "candidate",
                                    "leader",  "learner",  "stopped"};
static const char *const MEMBER_ROLES[] = {"voter", "learner", "outgoing", "witness"};

static void print_error(FILE *out, const char *name, const libraft_error *error) {
  fprintf(out, " %s_code=%s", name, error ? libraft_code_name(libraft_error_code(error)) : "OK");
  print_hex_text(out, name, libraft_error_message(error));
}

/* What follows the next field with this name; empty if there is none. */
static const char *field(const char *json, const char *name) {
  char key[64];
  int length = snprintf(key, sizeof key, "\"%s\":", name);
  const char *found = strstr(json, key);
  return found == NULL ? "" : found + length;
}

/* Prints numbers that only the diagnostics have, and frees those. */
static void print_diagnostics(FILE *out, const char *json, const char *const *names) {
  for (; *names != NULL; names++) {
    fprintf(out, " %s=%llu", *names, strtoull(field(json, *names), NULL, 10));
  }
  libraft_free(json);
}

void answer_node_status(const char *id, libraft_node *node) {
  static const char *const internals[] = {"boot_counter", "refused_frames", "refused_connections",
                                          "journal_bytes", "checkpoint_bytes", "segments", NULL};
  const libraft_node_status *info = NULL;
  const char *json = NULL;
  libraft_error *error = NULL;
  if (libraft_node_get_status(node, &info, &error) ||
      libraft_node_diagnostics(node, &json, &error)) {
    answer_code(id, libraft_error_code(error), error);
    return;
  }
  struct answer answer;
  answer_begin(&answer, id, "ok");
  fprintf(answer.out, " node_id=%" PRIu64 " incarnation=", info->node_id);
  for (const char *digit = info->incarnation; *digit != '\0'; digit++) {
    fwrite(digit, 1, *digit != '-', answer.out);
  }
  fprintf(answer.out, " groups=%" PRIu64 " connected_peers=%" PRIu64 " full=%" PRId32 " cluster=%s",
          info->groups, info->connected_peers, info->full, info->cluster);
  print_diagnostics(answer.out, json, internals);
  print_hex_text(answer.out, "address", info->address);
  print_error(answer.out, "failure", info->failure);
  libraft_free(info);
  answer_end(&answer);
}

void answer_group_status(const char *id, libraft_group *group) {
  static const char *const internals[] = {"raft_id", "pending_bytes", "compared_index", NULL};
  const libraft_group_status *info = NULL;
  const char *json = NULL;
  libraft_error *error = NULL;
  if (libraft_group_get_status(group, &info, &error) ||
      libraft_group_diagnostics(group, &json, &error)) {
    answer_code(id, libraft_error_code(error), error);
    return;
  }
  struct answer answer;
  answer_begin(&answer, id, "ok");
  fprintf(answer.out,
          " group_id=%" PRIu64 " role=%s term=%" PRIu64 " first_index=%" PRIu64
          " last_index=%" PRIu64 " commit_index=%" PRIu64 " applied_index=%" PRIu64
          " snapshot_index=%" PRIu64 " pending_proposals=%" PRIu64 " leader_node_id=%" PRIu64,
          info->group_id, ROLES[info->role], info->term, info->first_index, info->last_index,
          info->commit_index, info->applied_index, info->snapshot_index, info->pending_proposals,
          info->leader ? info->leader->node_id : 0);
  fprintf(answer.out, " leading_term=%" PRIu64, info->leading_term);
  print_diagnostics(answer.out, json, internals);
  print_hex_text(answer.out, "leader_address", info->leader ? info->leader->address : "");
  print_error(answer.out, "failure", info->failure);
  print_error(answer.out, "warning", info->warning);
  libraft_free(info);
  answer_end(&answer);
}

void answer_members(const char *id, libraft_group *group) {
  const libraft_member *const *members = NULL;
  size_t count = 0;
  const char *json = NULL;
  libraft_error *error = NULL;
  if (libraft_group_members(group, &members, &count, &error) ||
      libraft_group_diagnostics(group, &json, &error)) {
    answer_code(id, libraft_error_code(error), error);
    return;
  }
  struct answer answer;
  answer_begin(&answer, id, "ok");
  const char *raft_id = field(json, "members");
  for (size_t i = 0; i < count; i++) {
    raft_id = field(raft_id, "raft_id");
    fprintf(answer.out, " m=%" PRIu64 ":%llu:%s:", members[i]->node_id, strtoull(raft_id, NULL, 10),
            MEMBER_ROLES[members[i]->role]);
    print_hex(answer.out, members[i]->address, strlen(members[i]->address));
  }
  libraft_free(json);
  libraft_free(members);
  answer_end(&answer);
}

void answer_value(const char *id, struct machine *machine, const struct bytes *key,
                  uint64_t index) {
  struct answer answer;
  answer_begin(&answer, id, "ok");
  pthread_mutex_lock(&machine->mutex);
  const struct item *item = ledger_find(&machine->ledger, key->data, key->length);
  fprintf(answer.out, " index=%" PRIu64 " found=%d value=", index, item != NULL);
  print_hex(answer.out, item == NULL ? NULL : item->value.data,
            item == NULL ? 0 : item->value.length);
  pthread_mutex_unlock(&machine->mutex);
  answer_end(&answer);
}

static size_t print_transfer(char *out, size_t size, const char *kind, const libraft_event *event) {
  const char *format = "%s node_id=%" PRIu64 " index=%" PRIu64 " bytes=%" PRIu64
                       " total_bytes=%" PRIu64;
  int length = snprintf(out, size, format, kind, event->node_id, event->index, event->bytes,
                        event->total_bytes);
  return length < 0 || (size_t)length > size ? size : (size_t)length;
}

void print_event(void *node_id, uint64_t group_id, const libraft_event *event) {
  char line[320], rest[240];
  size_t length;
  switch (event->kind) {
    case LIBRAFT_EVENT_ROLE:
      snprintf(rest, sizeof rest, "role role=%s term=%" PRIu64, ROLES[event->role], event->term);
      break;
    case LIBRAFT_EVENT_LEADER:
      snprintf(rest, sizeof rest, "leader node_id=%" PRIu64 " term=%" PRIu64, event->node_id,
               event->term);
      break;
    case LIBRAFT_EVENT_MEMBERSHIP:
      snprintf(rest, sizeof rest, "membership index=%" PRIu64, event->index);
      break;
    case LIBRAFT_EVENT_SNAPSHOT_TAKEN:
      snprintf(rest, sizeof rest, "snapshot_taken index=%" PRIu64 " bytes=%" PRIu64, event->index,
               event->bytes);
      break;
    case LIBRAFT_EVENT_SNAPSHOT_INSTALLED:
      snprintf(rest, sizeof rest, "snapshot_installed index=%" PRIu64, event->index);
      break;
    case LIBRAFT_EVENT_FAILED:
      snprintf(rest, sizeof rest, "failed");
      break;
    case LIBRAFT_EVENT_WARNING:
      snprintf(rest, sizeof rest, "warning");
      break;
    case LIBRAFT_EVENT_LEADER_START:
      snprintf(rest, sizeof rest, "leader_start term=%" PRIu64, event->term);
      break;
    case LIBRAFT_EVENT_LEADER_STOP:
      snprintf(rest, sizeof rest, "leader_stop term=%" PRIu64, event->term);
      break;
    case LIBRAFT_EVENT_STATE_DIFFERS:
      snprintf(rest, sizeof rest, "state_differs node_id=%" PRIu64 " index=%" PRIu64,
               event->node_id, event->index);
      break;
    case LIBRAFT_EVENT_SNAPSHOT_SENDING:
      print_transfer(rest, sizeof rest, "snapshot_sending", event);
      break;
    case LIBRAFT_EVENT_SNAPSHOT_RECEIVING:
      print_transfer(rest, sizeof rest, "snapshot_receiving", event);
      break;
    case LIBRAFT_EVENT_SNAPSHOT_STALLED:
      print_transfer(rest, sizeof rest, "snapshot_stalled", event);
      break;
    case LIBRAFT_EVENT_SNAPSHOT_INTERRUPTED:
      length = print_transfer(rest, sizeof rest, "snapshot_interrupted", event);
      snprintf(rest + length, sizeof rest - length, " code=%s", libraft_code_name(event->code));
      break;
    default:
      return;
  }
  snprintf(line, sizeof line, "! event node=%" PRIu64 " group=%" PRIu64 " kind=%s",
           *(const uint64_t *)node_id, group_id, rest);
  print_text(line);
}
