/* The leases and locks of the store. */
#include "store.h"

enum { HOUR_MS = 3600000 };

static void the_end_of_a_lease_deletes_its_keys(void) {
  libraft_store *store = open_store(fresh_directory());
  libraft_completer to = queueing(), on_loss = queueing();
  libraft_lease *lease = NULL;
  OK(libraft_store_lease(store, HOUR_MS, 0, &lease, &to, NULL, &failure));
  completed(&to, LIBRAFT_OK);
  uint64_t id = libraft_lease_id(lease);
  CHECK(libraft_lease_ttl_ms(lease) == HOUR_MS && libraft_lease_valid_for_ms(lease) > HOUR_MS / 2);
  OK(libraft_store_put_wait(store, TEXT("a"), TEXT("x"), id, NONE, NULL, &failure));
  OK(libraft_lease_renew_wait(lease, &failure));
  OK(libraft_lease_lost(lease, &on_loss, NULL, &failure));
  OK(libraft_lease_revoke(lease, &to, NULL, &failure));
  completed(&to, LIBRAFT_OK);
  completed(&on_loss, LIBRAFT_OK);
  CHECK(has(store, "a", NULL) && libraft_lease_valid_for_ms(lease) == 0);
  OK(libraft_lease_lost_wait(lease, &failure));
  OK(libraft_lease_revoke_wait(lease, &failure));
  OK(libraft_lease_renew(lease, &to, NULL, &failure));
  completed(&to, LIBRAFT_ERR_LEASE_LOST);
  libraft_lease_free(lease);
  CHECK_EQ(libraft_lease_id(lease), 0);
  EXPECT(LIBRAFT_ERR_INVALID_HANDLE, libraft_lease_renew_wait(lease, &failure));
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_store_lease_wait(store, 1, 1, &lease, &failure));
  libraft_queue_free(to.queue);
  libraft_queue_free(on_loss.queue);
  close_store(store);
}

static void a_lease_is_known_by_its_id_after_its_handle_is_freed(void) {
  libraft_store *store = open_store(fresh_directory());
  libraft_completer to = queueing();
  libraft_lease *lease = NULL;
  libraft_bytes *owner = NULL;
  const libraft_lease_info *info = NULL;
  const uint64_t *ids = NULL;
  size_t count = 0;
  OK(libraft_store_lease_wait(store, HOUR_MS, 1, &lease, &failure));
  uint64_t id = libraft_lease_id(lease), number = 0;
  OK(libraft_lease_lost(lease, &to, NULL, &failure));
  libraft_lease_free(lease);
  completed(&to, LIBRAFT_OK);
  OK(libraft_store_put_wait(store, TEXT("a"), TEXT("x"), id, NONE, NULL, &failure));

  OK(libraft_store_leases_wait(store, &ids, &count, &owner, &failure));
  CHECK(count == 1 && ids[0] == id);
  libraft_bytes_free(owner);
  OK(libraft_store_leases(store, &to, NULL, &failure));
  CHECK_EQ(*(const uint64_t *)completed(&to, LIBRAFT_OK), id);
  OK(libraft_store_lease_info(store, id, &to, NULL, &failure));
  info = completed(&to, LIBRAFT_OK);
  CHECK(info->id == id && info->ttl_ms == HOUR_MS && info->remaining_ms > HOUR_MS / 2);
  CHECK(info->keys_count == 1 && strcmp(info->keys->key, "a") == 0);
  OK(libraft_store_renew_lease(store, id, &to, NULL, &failure));
  CHECK_EQ(*(const uint64_t *)completed(&to, LIBRAFT_OK), HOUR_MS);
  OK(libraft_store_renew_lease_wait(store, id, &number, &failure));
  CHECK_EQ(number, HOUR_MS);

  OK(libraft_store_revoke_lease_wait(store, id, &number, &failure));
  CHECK_EQ(number, 3);
  OK(libraft_store_revoke_lease(store, id, &to, NULL, &failure));
  completed(&to, LIBRAFT_ERR_LEASE_LOST);
  OK(libraft_store_lease_info_wait(store, id, &info, &owner, &failure));
  CHECK(info == NULL && owner == NULL);
  libraft_queue_free(to.queue);
  close_store(store);
}

static int32_t guarded_txn(libraft_store *store, const libraft_lock *lock) {
  libraft_compare guard;
  libraft_txn txn;
  const libraft_txn_result *done = NULL;
  libraft_bytes *owner = NULL;
  OK(libraft_lock_guard(lock, &guard, &failure));
  OK(libraft_txn_init(&txn));
  txn.compares = &guard, txn.compares_count = 1;
  OK(libraft_store_txn_wait(store, &txn, &done, &owner, &failure));
  int32_t succeeded = done->succeeded;
  libraft_bytes_free(owner);
  return succeeded;
}

static void a_lock_passes_to_its_waiter_with_a_higher_token(void) {
  libraft_store *store = open_store(fresh_directory());
  libraft_completer to = queueing();
  libraft_lock *first = NULL, *second = NULL, *refused = NULL;
  libraft_lock_options options;
  OK(libraft_lock_options_init(&options));
  options.ttl_ms = 60000;
  options.value = "me", options.value_len = 2;
  OK(libraft_store_lock_wait(store, TEXT("job"), &options, &first, &failure));
  CHECK(libraft_lock_valid_for_ms(first) > 10000 && guarded_txn(store, first));
  OK(libraft_store_holder(store, TEXT("job"), &to, NULL, &failure));
  const libraft_item *holder = completed(&to, LIBRAFT_OK);
  CHECK(strcmp(holder->value, "me") == 0 && holder->lease == libraft_lock_lease_id(first));
  CHECK_EQ(holder->create_revision, libraft_lock_token(first));

  OK(libraft_store_try_lock(store, TEXT("job"), NULL, &refused, &to, NULL, &failure));
  CHECK_EQ(*(const int32_t *)completed(&to, LIBRAFT_OK), 0);
  libraft_lock_free(refused);
  OK(libraft_store_try_lock_wait(store, TEXT("job"), NULL, &refused, &failure));
  options.timeout_ms = 1;
  EXPECT(LIBRAFT_ERR_TIMEOUT,
         libraft_store_lock_wait(store, TEXT("job"), &options, &refused, &failure));
  CHECK(refused == NULL);

  OK(libraft_store_lock(store, TEXT("job"), NULL, &second, &to, NULL, &failure));
  CHECK(libraft_lock_token(second) == 0 && libraft_lock_valid_for_ms(second) == 0);
  EXPECT(LIBRAFT_ERR_INVALID_ARGUMENT, libraft_lock_unlock_wait(second, NULL, &failure));
  int32_t was_valid = 0;
  OK(libraft_lock_unlock_wait(first, &was_valid, &failure));
  completed(&to, LIBRAFT_OK);
  CHECK(was_valid == 1 && libraft_lock_token(second) > libraft_lock_token(first));
  CHECK(!guarded_txn(store, first) && guarded_txn(store, second));
  OK(libraft_lock_lost_wait(first, &failure));
  OK(libraft_lock_unlock(first, &to, NULL, &failure));
  CHECK_EQ(*(const int32_t *)completed(&to, LIBRAFT_OK), 0);
  libraft_lock_free(first);

  OK(libraft_lock_lost(second, &to, NULL, &failure));
  close_store(store);
  completed(&to, LIBRAFT_OK);
  libraft_lock_free(second);
  libraft_queue_free(to.queue);
}

static void freeing_a_lock_cancels_its_call_or_releases_it(void) {
  libraft_store *store = open_store(fresh_directory());
  libraft_completer to = queueing();
  libraft_lock *held = NULL, *waiting = NULL, *unreported = NULL;
  OK(libraft_store_try_lock(store, TEXT("job"), NULL, &held, &to, NULL, &failure));
  CHECK_EQ(*(const int32_t *)completed(&to, LIBRAFT_OK), 1);
  OK(libraft_store_lock(store, TEXT("job"), NULL, &waiting, &to, NULL, &failure));
  OK(libraft_store_lock(store, TEXT("job"), NULL, &unreported, &to, NULL, &failure));
  wait_for_keys(store, "job/", 3);
  libraft_lock_free(waiting);
  completed(&to, LIBRAFT_ERR_STOPPED);
  wait_for_keys(store, "job/", 2);

  /* The last completion is lost with the queue, but its lock still has an owner. */
  libraft_queue_free(to.queue);
  libraft_lock_free(held);
  wait_for_keys(store, "job/", 1);
  libraft_lock_free(unreported);
  wait_for_keys(store, "job/", 0);
  const libraft_item *holder = NULL;
  libraft_bytes *owner = NULL;
  OK(libraft_store_holder_wait(store, TEXT("job"), &holder, &owner, &failure));
  CHECK(holder == NULL);
  close_store(store);
}

/* libraft_store_try_lock cannot be cancelled, so it acquires the lock after the handle is gone. */
static void a_lock_that_arrives_after_its_handle_was_freed_is_released(void) {
  libraft_store *store = open_store(fresh_directory());
  libraft_completer to = queueing();
  libraft_lock *lock = NULL;
  OK(libraft_store_try_lock(store, TEXT("job"), NULL, &lock, &to, NULL, &failure));
  libraft_lock_free(lock);
  completed(&to, LIBRAFT_OK);
  wait_for_keys(store, "job/", 0);
  libraft_queue_free(to.queue);
  close_store(store);
}

int main(void) {
  RUN(the_end_of_a_lease_deletes_its_keys);
  RUN(a_lease_is_known_by_its_id_after_its_handle_is_freed);
  RUN(a_lock_passes_to_its_waiter_with_a_higher_token);
  RUN(freeing_a_lock_cancels_its_call_or_releases_it);
  RUN(a_lock_that_arrives_after_its_handle_was_freed_is_released);
  return 0;
}
