/* Sizes and offsets are part of the ABI and never change, so they are written out here. A struct
 * that begins with its size may grow at its end, so only its offsets are listed. */
#include "harness.h"

#define SIZE(type, size) typedef char size_of_##type[sizeof(type) == (size) ? 1 : -1] UNUSED
#define AT(type, field, offset) \
  typedef char offset_of_##type##_##field[offsetof(type, field) == (offset) ? 1 : -1] UNUSED

static void structs_have_the_sizes_and_offsets_of_the_abi(void) {
  AT(libraft_node_options, cluster, 8);
  AT(libraft_node_options, node_id, 16);
  AT(libraft_node_options, directory, 24);
  AT(libraft_node_options, snapshot_directory, 32);
  AT(libraft_node_options, listen_address, 40);
  AT(libraft_node_options, advertised_address, 48);
  AT(libraft_node_options, tick_ms, 56);
  AT(libraft_node_options, election_ticks, 64);
  AT(libraft_node_options, heartbeat_ticks, 72);
  AT(libraft_node_options, apply_threads, 80);
  AT(libraft_node_options, segment_bytes, 88);
  AT(libraft_node_options, segments_max, 96);
  AT(libraft_node_options, free_bytes_min, 104);
  AT(libraft_node_options, insecure_transport, 112);
  AT(libraft_node_options, snapshot_storage, 120);
  AT(libraft_node_options, snapshot_send_bytes_per_second, 128);
  AT(libraft_node_options, snapshot_receive_bytes_per_second, 136);
  AT(libraft_node_options, log_directory, 144);
  AT(libraft_node_options, cluster_key, 152);
  AT(libraft_node_options, certificate, 160);
  AT(libraft_node_options, private_key, 168);
  AT(libraft_node_options, authorities, 176);
  AT(libraft_node_options, certificate_name, 184);
  AT(libraft_node_options, cluster_keys, 192);
  AT(libraft_node_options, cluster_keys_count, 200);
  AT(libraft_node_options, checkpoint_store, 208);
  AT(libraft_node_options, snapshot_transfers_max, 216);
  AT(libraft_node_options, connector, 224);
  AT(libraft_node_status, cluster, 8);
  AT(libraft_node_status, node_id, 272);
  AT(libraft_node_status, incarnation, 280);
  AT(libraft_node_status, boot_counter, 296);
  AT(libraft_node_status, address, 304);
  AT(libraft_node_status, groups, 568);
  AT(libraft_node_status, full, 624);
  AT(libraft_node_status, failure_code, 628);
  SIZE(libraft_initial_member, 32);
  AT(libraft_initial_member, address, 8);
  AT(libraft_group_options, group_id, 8);
  AT(libraft_group_options, initial_members, 16);
  AT(libraft_group_options, initial_members_count, 24);
  AT(libraft_group_options, proposal_bytes_max, 32);
  AT(libraft_group_options, snapshot_entries, 80);
  AT(libraft_group_options, proposal_timeout_ms, 104);
  AT(libraft_group_options, priority, 128);
  AT(libraft_group_status, formation, 24);
  AT(libraft_group_status, term, 40);
  AT(libraft_group_status, applied_index, 72);
  AT(libraft_group_status, leader_node_id, 104);
  AT(libraft_group_status, leader_address, 112);
  AT(libraft_group_status, role, 376);
  AT(libraft_group_status, failure_code, 380);
  SIZE(libraft_completion, 96);
  AT(libraft_completion, code, 8);
  AT(libraft_completion, outcome, 12);
  AT(libraft_completion, index, 16);
  AT(libraft_completion, term, 24);
  AT(libraft_completion, result, 32);
  AT(libraft_completion, result_len, 40);
  AT(libraft_completion, error, 48);
  AT(libraft_completion, position, 56);
  SIZE(libraft_completer, 32);
  AT(libraft_completer, callback, 8);
  AT(libraft_completer, queue, 16);
  AT(libraft_completer, quick, 24);
  AT(libraft_group_factory, user_data, 8);
  AT(libraft_group_factory, destroy, 16);
  AT(libraft_group_factory, start, 24);
  AT(libraft_group_factory, delete_state, 32);
  AT(libraft_group_spec, group_id, 8);
  AT(libraft_group_spec, members, 16);
  AT(libraft_group_spec, data, 32);
  AT(libraft_group_spec, machine_version, 48);
  AT(libraft_catalog_group, generation, 16);
  AT(libraft_catalog_group, members, 24);
  AT(libraft_catalog_group, leaving, 40);
  AT(libraft_catalog_group, settled, 56);
  AT(libraft_catalog_group, problem, 64);
  AT(libraft_catalog_group, data_len, 80);
  AT(libraft_catalog_groups, groups_count, 16);
  SIZE(libraft_member, 128);
  AT(libraft_member, node_id, 8);
  AT(libraft_member, incarnation, 16);
  AT(libraft_member, address, 32);
  AT(libraft_member, role, 40);
  AT(libraft_member, match_index, 48);
  SIZE(libraft_change, 48);
  AT(libraft_change, node_id, 8);
  AT(libraft_change, address, 16);
  AT(libraft_change, incarnation, 24);
  SIZE(libraft_state_machine, 96);
  AT(libraft_state_machine, user_data, 8);
  AT(libraft_state_machine, destroy, 16);
  AT(libraft_state_machine, kind, 24);
  AT(libraft_state_machine, quick, 28);
  AT(libraft_state_machine, queue, 32);
  AT(libraft_state_machine, open, 40);
  AT(libraft_state_machine, apply, 48);
  AT(libraft_state_machine, release_snapshot, 88);
  SIZE(libraft_entry, 48);
  AT(libraft_entry, data, 16);
  AT(libraft_entry, data_len, 24);
  SIZE(libraft_request_info, 88);
  AT(libraft_request_info, group_id, 16);
  AT(libraft_request_info, request, 32);
  AT(libraft_request_info, results, 56);
  AT(libraft_request_info, reader, 80);
  AT(libraft_snapshot_info, index, 8);
  AT(libraft_snapshot_info, bytes, 24);
  AT(libraft_backup, group_id, 8);
  AT(libraft_backup, written_bytes, 40);
  SIZE(libraft_storage_callbacks, 64);
  AT(libraft_storage_callbacks, user_data, 8);
  AT(libraft_storage_callbacks, destroy, 16);
  AT(libraft_storage_callbacks, put, 24);
  AT(libraft_storage_callbacks, sync, 56);
  SIZE(libraft_checkpoint_callbacks, 48);
  AT(libraft_checkpoint_callbacks, first, 24);
  SIZE(libraft_key_range, 32);
  SIZE(libraft_key_value, 32);
  SIZE(libraft_stopped_node, 48);
  SIZE(libraft_stopped_group, 96);
  SIZE(libraft_queue_options, 24);
  SIZE(libraft_queue_event, 64);
  AT(libraft_queue_event, completions, 8);
  AT(libraft_queue_event, request, 24);
  AT(libraft_event, group_id, 8);
  AT(libraft_event, kind, 16);
  AT(libraft_event, bytes, 48);
  SIZE(libraft_log_record, 32);
  AT(libraft_log_record, message, 24);
}

static void the_structs_of_the_store_have_the_sizes_and_offsets_of_the_abi(void) {
  SIZE(libraft_range, 40);
  AT(libraft_range, key, 8);
  AT(libraft_range, end, 24);
  AT(libraft_query, range, 8);
  AT(libraft_query, revision, 48);
  AT(libraft_query, local, 68);
  SIZE(libraft_item, 80);
  AT(libraft_item, value, 16);
  AT(libraft_item, lease, 56);
  AT(libraft_page, items, 8);
  AT(libraft_page, more, 40);
  SIZE(libraft_compare, 64);
  AT(libraft_compare, key, 8);
  AT(libraft_compare, number, 40);
  SIZE(libraft_operation, 128);
  AT(libraft_operation, range, 8);
  AT(libraft_operation, value, 48);
  AT(libraft_operation, limit, 88);
  AT(libraft_txn, compares, 8);
  AT(libraft_txn, idempotency_key_len, 64);
  SIZE(libraft_operation_result, 64);
  AT(libraft_operation_result, page, 8);
  AT(libraft_operation_result, value, 24);
  AT(libraft_txn_result, results, 16);
  AT(libraft_txn_result, revision, 32);
  SIZE(libraft_store_event, 112);
  AT(libraft_store_event, item, 8);
  AT(libraft_store_event, previous, 88);
  AT(libraft_changes, revision, 24);
  AT(libraft_lease_info, keys_count, 40);
  AT(libraft_lock_options, timeout_ms, 32);
  AT(libraft_store_status, quota_bytes, 88);
  AT(libraft_store_status, lock_ttl_ms_max, 120);
  AT(libraft_store_limits, lock_ttl_ms_max, 40);
  AT(libraft_health, problems, 16);
}

/* The library and the header agree on the size and the defaults of a struct. */
static void initialized_structs_have_their_size_and_defaults(void) {
  libraft_node_options node;
  OK(libraft_node_options_init(&node));
  CHECK_EQ(node.size, sizeof(node));
  CHECK(node.listen_address == NULL);
  CHECK_EQ(node.tick_ms, 100);
  CHECK_EQ(node.segment_bytes, 67108864);
  CHECK_EQ(node.insecure_transport, 0);
  CHECK(node.cluster == NULL && node.directory == NULL && node.node_id == 0);
  libraft_group_options group;
  OK(libraft_group_options_init(&group));
  CHECK_EQ(group.size, sizeof(group));
  CHECK_EQ(group.proposal_bytes_max, 8388608);
  CHECK_EQ(group.priority, 0);
  libraft_completer completer;
  OK(libraft_completer_init(&completer));
  CHECK_EQ(completer.size, sizeof(completer));
  libraft_state_machine machine;
  OK(libraft_state_machine_init(&machine));
  CHECK_EQ(machine.size, sizeof(machine));
  CHECK(machine.apply == NULL && machine.destroy == NULL);
  libraft_storage_callbacks storage;
  OK(libraft_storage_callbacks_init(&storage));
  CHECK_EQ(storage.size, sizeof(storage));
  libraft_backup backup;
  OK(libraft_backup_init(&backup));
  CHECK_EQ(backup.size, sizeof(backup));
  libraft_snapshot_info info;
  OK(libraft_snapshot_info_init(&info));
  CHECK_EQ(info.size, sizeof(info));
  libraft_queue_options queue;
  OK(libraft_queue_options_init(&queue));
  CHECK_EQ(queue.size, sizeof(queue));
  CHECK_EQ(queue.completions_max, 65536);
  libraft_node_status node_status;
  OK(libraft_node_status_init(&node_status));
  CHECK_EQ(node_status.size, sizeof(node_status));
  libraft_group_status group_status;
  OK(libraft_group_status_init(&group_status));
  CHECK_EQ(group_status.size, sizeof(group_status));
}

/* A newer program has a longer struct. The library sets the fields that it does not know to zero,
 * and writes nothing beyond the struct. */
static void initializing_never_writes_past_the_size(void) {
  uint64_t words[40];
  memset(words, 0xEE, sizeof(words));
  OK(libraft_node_options_init_sized((libraft_node_options *)words, 120));
  CHECK_EQ(words[0], 120);
  CHECK_EQ(words[15], UINT64_C(0xEEEEEEEEEEEEEEEE));
  OK(libraft_node_options_init_sized((libraft_node_options *)words, 160));
  CHECK_EQ(words[0], 160);
  CHECK(words[15] == 0 && words[19] == 0);
  CHECK_EQ(words[20], UINT64_C(0xEEEEEEEEEEEEEEEE));
  EXPECT(LIBRAFT_ERR_INVALID_SIZE,
         libraft_node_options_init_sized((libraft_node_options *)words, 31));
  EXPECT(LIBRAFT_ERR_INVALID_SIZE,
         libraft_node_options_init_sized((libraft_node_options *)words, 1 << 20));
}

static void the_library_is_the_one_that_was_compiled_against(void) {
  CHECK_EQ(libraft_abi_version(), LIBRAFT_ABI_VERSION);
  CHECK(strchr(libraft_version(), '.') != NULL);
  CHECK(strcmp(libraft_code_name(LIBRAFT_OK), "OK") == 0);
  CHECK(strcmp(libraft_code_name(LIBRAFT_PENDING), "PENDING") == 0);
  CHECK(strcmp(libraft_code_name(LIBRAFT_ERR_NOT_LEADER), "NOT_LEADER") == 0);
  CHECK(strcmp(libraft_code_name(12345), "UNKNOWN") == 0);
}

int main(void) {
  RUN(structs_have_the_sizes_and_offsets_of_the_abi);
  RUN(the_structs_of_the_store_have_the_sizes_and_offsets_of_the_abi);
  RUN(initialized_structs_have_their_size_and_defaults);
  RUN(initializing_never_writes_past_the_size);
  RUN(the_library_is_the_one_that_was_compiled_against);
  return 0;
}
