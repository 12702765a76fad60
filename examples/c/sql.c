/*
 * sql: SQLite, replicated. Every process has the whole database in a file.
 *
 * Changes go through libraft, which passes them to every process in the same order
 * (apply_entries). They are safe as long as a majority of the processes survives. A client may
 * connect to any process. The sockets and the command line are in server.c; `make sql` builds both
 * files.
 *
 * Three processes form a group. Give each the same three --member, at every start:
 *
 *     M="--member 1=127.0.0.1:7001 --member 2=127.0.0.1:7002 --member 3=127.0.0.1:7003"
 *     sql --node 1 --directory data-1 --listen 127.0.0.1:7001 --clients 8001 $M
 *     sql --node 2 --directory data-2 --listen 127.0.0.1:7002 --clients 8002 $M
 *     sql --node 3 --directory data-3 --listen 127.0.0.1:7003 --clients 8003 $M
 *
 * A process that joins later starts without --member. Ask the leader to add it:
 *
 *     sql --node 4 --directory data-4 --listen 127.0.0.1:7004 --clients 8004
 *     printf '.add 4 127.0.0.1:7004\n.promote 4\n' | nc -N 127.0.0.1 8001
 *
 * For LIBRAFT_CLUSTER_KEY, the secret that protects the connections, see kv.c.
 *
 * Each request is one line. An answer is a line of JSON for each row, and ends with a line that
 * begins with `ok` or `error`. Try it with `nc 127.0.0.1 8001`.
 *
 *     CREATE TABLE t(a, b)                       ok INDEX CHANGES
 *     ["INSERT INTO t VALUES (?, ?)", 1, "x"]    the same with parameters
 *     [["DELETE FROM t"], ["INSERT ..."], ...]   all of them take effect, or none
 *     SELECT * FROM t                            rows, as this process has them now
 *     .linearizable SELECT * FROM t              rows, with all that was acknowledged before
 *     .status, .members                          .add NODE ADDRESS, .promote NODE, .remove NODE;
 *                                                .transfer NODE: only on the leader
 *
 * An error is: error CODE OUTCOME retriable|final MESSAGE. After the outcome `unknown` the change
 * may still take effect. Sorts, also that of CREATE INDEX, must fit into memory.
 *
 * You may read the file while the program runs: sqlite3 -readonly data-1/sql.db. Never write to it.
 * While you have it open, the restore of a snapshot copies the database instead of renaming it.
 *
 * WHAT KEEPS THE DATABASES EQUAL. All processes run the same statements, so these must do the same
 * everywhere. `now` is the time at which the client sent the request, in UTC; random() depends only
 * on the entry. What would depend on the process is refused: temporary tables, PRAGMA, ANALYZE,
 * changes(). The rest is up to you: use one version of SQLite; give no row the rowid 2^63-1 and no
 * six columns one name, because SQLite then chooses others at random; set an option of a full-text
 * index in a request of its own, because a rollback does not undo it; and let only those connect
 * who may do anything, because a statement that never ends stops the group. A process stops if it
 * finds its file damaged, but cannot tell damage in an external-content or contentless full-text
 * index from misuse of it, which is an error of the request.
 */
#define _GNU_SOURCE
#include <ctype.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libraft.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "server.h"

enum {
    LINE_BYTES_MAX = 4 << 20,
    VALUE_BYTES_MAX = 16 << 20,
    RESULT_BYTES_MAX = 1 << 20, /* of a change, such as INSERT ... RETURNING */
    ROWS_BYTES_MAX = 64 << 20,  /* of a SELECT */
    COPY_BYTES = 1 << 20,
    BUSY_TIMEOUT_MS = 10000,
    CHECKPOINT_FRAMES = 1000,
    LOG_FRAMES_MAX = 16000, /* 64 MiB */
    TRUNCATE_WAIT_MS = 2000,
    RESTORE_WAIT_S = 2
};

static char directory[PATH_MAX - 32], database[PATH_MAX];
static libraft_group *group;
/* A client's read shares this lock. A restore takes it to replace the database file. */
static pthread_rwlock_t file_lock = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;

/* ---------------------------------------------------------------- running SQL */

/* The answer to a request becomes this error. */
static int fail(FILE *answer, int code, const char *message)
{
    rewind(answer);
    fputs("error SQL rejected final ", answer);
    for (; *message; message++)
        putc(*message == '\n' ? ' ' : *message, answer);
    putc('\n', answer);
    return code;
}

static void print_value(sqlite3_stmt *statement, int column, FILE *answer)
{
    int type = sqlite3_column_type(statement, column);
    const unsigned char *bytes =
        type == SQLITE_BLOB ? sqlite3_column_blob(statement, column)
                            : (const unsigned char *)sqlite3_column_text(statement, column);
    int length = sqlite3_column_bytes(statement, column);
    if (type == SQLITE_NULL) {
        fputs("null", answer);
    } else if (type == SQLITE_INTEGER || type == SQLITE_FLOAT) {
        fputs((const char *)bytes, answer);
    } else {
        putc('"', answer);
        for (int i = 0; i < length; i++)
            if (type == SQLITE_BLOB || bytes[i] < ' ')
                fprintf(answer, type == SQLITE_BLOB ? "%02x" : "\\u%04x", bytes[i]);
            else {
                if (bytes[i] == '"' || bytes[i] == '\\')
                    putc_unlocked('\\', answer);
                putc_unlocked(bytes[i], answer);
            }
        putc('"', answer);
    }
}

/* Only these are tried on this process's own database, which may be stale. A change that has
 * nothing to do there, such as DROP TABLE IF EXISTS, would succeed without reaching the others. */
static int is_query(const char *sql)
{
    sql += strspn(sql, " \t\r\n");
    return sqlite3_strnicmp(sql, "EXPLAIN", 7) == 0 || sqlite3_strnicmp(sql, "SELECT", 6) == 0 ||
           sqlite3_strnicmp(sql, "VALUES", 6) == 0 || sqlite3_strnicmp(sql, "WITH", 4) == 0;
}

/* What the writer's authorizer has seen of this statement, and of this entry. */
static int is_altering, has_created_virtual_table;

/* Runs one statement. `parameters` yields a row for each; NULL if there are none. */
static int run_statement(sqlite3 *db, const char *sql, sqlite3_stmt *parameters, FILE *answer)
{
    sqlite3_stmt *statement = NULL;
    const char *rest = NULL;
    /* The authorizer does not see all that can refer to a table, such as foreign keys. */
    if (!sqlite3_db_readonly(db, "main") && sqlite3_strlike("%libraft#_applied%", sql, '#') == 0)
        return fail(answer, SQLITE_AUTH, "libraft_applied belongs to this program");
    if (sql && sqlite3_db_readonly(db, "main") && !is_query(sql))
        return fail(answer, SQLITE_READONLY, "this is no query");
    if (!sqlite3_db_readonly(db, "main"))
        is_altering = 0;
    int code = sqlite3_prepare_v2(db, sql, -1, &statement, &rest);
    if (code != SQLITE_OK)
        return fail(answer, code, sqlite3_errmsg(db));
    while (isspace((unsigned char)*rest) || *rest == ';')
        rest++;
    int is_one = statement && !*rest; /* `sql` may belong to the first row of `parameters` */
    int given = 0, wanted = sqlite3_bind_parameter_count(statement);
    while (parameters && sqlite3_step(parameters) == SQLITE_ROW)
        sqlite3_bind_value(statement, ++given, sqlite3_column_value(parameters, 0));
    long bytes_max = sqlite3_db_readonly(db, "main") ? ROWS_BYTES_MAX : RESULT_BYTES_MAX;
    if (!is_one)
        code = fail(answer, SQLITE_MISUSE, "one statement, please; for several: [[SQL], [SQL]]");
    else if (given != wanted)
        code = fail(answer, SQLITE_RANGE, "this is not the number of parameters in the statement");
    while (code == SQLITE_OK && (code = sqlite3_step(statement)) == SQLITE_ROW) {
        for (int i = 0; i < sqlite3_column_count(statement); i++) {
            putc(i == 0 ? '[' : ',', answer);
            print_value(statement, i, answer);
        }
        fputs("]\n", answer);
        code = ftell(answer) <= bytes_max ? SQLITE_OK
                                          : fail(answer, SQLITE_TOOBIG, "too many rows; use LIMIT");
    }
    if (code == SQLITE_DONE)
        code = SQLITE_OK;
    else if (code != SQLITE_MISUSE && code != SQLITE_RANGE && code != SQLITE_TOOBIG)
        fail(answer, code, sqlite3_errmsg(db));
    sqlite3_finalize(statement);
    return code;
}

/* Runs a request: SQL, [SQL, PARAMETER ...], or a list of these. SQLite itself reads the JSON. */
static int run(sqlite3 *db, const char *request, FILE *answer)
{
    if (!request)
        return fail(answer, SQLITE_MISUSE, "null is no statement");
    if (*request != '[')
        return run_statement(db, request, NULL, answer);
    sqlite3_stmt *items = NULL;
    int code = sqlite3_prepare_v2(db, "SELECT value, type FROM json_each(?)", -1, &items, NULL);
    sqlite3_bind_text(items, 1, request, -1, SQLITE_STATIC);
    if (code != SQLITE_OK || sqlite3_step(items) != SQLITE_ROW)
        code = fail(answer, SQLITE_MISUSE, "this is not a JSON array with a statement");
    else if (strcmp((const char *)sqlite3_column_text(items, 1), "array") != 0)
        code = run_statement(db, (const char *)sqlite3_column_text(items, 0), items, answer);
    else
        do
            code = run(db, (const char *)sqlite3_column_text(items, 0), answer);
        while (code == SQLITE_OK && sqlite3_step(items) == SQLITE_ROW);
    sqlite3_finalize(items);
    return code;
}

/* ---------------------------------------------------------------- the same on every process */

/* All this belongs to the callbacks of the state machine, which never run at the same time. */
static sqlite3 *writer;
static int is_own; /* whether the statement is the program's own */
static int64_t entry_ms;
static uint64_t entry_random;

/* The writer uses SQLite's file system with another clock, so that all functions for dates, and
 * columns with DEFAULT CURRENT_TIMESTAMP, get the time from the entry. */
static int get_entry_time(sqlite3_vfs *vfs, sqlite3_int64 *julian_ms)
{
    (void)vfs;
    *julian_ms = entry_ms + 210866760000000;
    return SQLITE_OK;
}

/* SplitMix64, seeded with the index of the entry. The numbers are predictable. */
static uint64_t next_random(void)
{
    uint64_t z = entry_random += 0x9e3779b97f4a7c15;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
    z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
    return z ^ (z >> 31);
}

static void sql_random(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)count, (void)values;
    sqlite3_result_int64(context, (sqlite3_int64)next_random());
}

static void sql_randomblob(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)count;
    unsigned char bytes[1024];
    sqlite3_int64 length = sqlite3_value_int64(values[0]);
    if (length > (sqlite3_int64)sizeof bytes)
        sqlite3_result_error(context, "randomblob() gives 1024 bytes at most here", -1);
    else {
        length = length < 1 ? 1 : length;
        for (sqlite3_int64 i = 0; i < length; i++)
            bytes[i] = (unsigned char)next_random();
        sqlite3_result_blob(context, bytes, (int)length, SQLITE_TRANSIENT);
    }
}

static void sql_refused(sqlite3_context *context, int count, sqlite3_value **values)
{
    (void)count, (void)values;
    sqlite3_result_error(context, "this function could differ between the replicas", -1);
}

/* These tables describe the connection or the layout of the file. */
static int is_local_table(const char *name)
{
    static const char *const names[] = {"dbstat", "pragma_data_version", "sqlite_dbpage",
                                        "sqlite_memstat", "sqlite_stmt"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (sqlite3_stricmp(name, names[i]) == 0)
            return 1;
    return 0;
}

/* `context` is NULL for a reader. */
static int authorize(void *context, int action, const char *one, const char *two, const char *db,
                     const char *trigger)
{
    (void)trigger;
    if (context && *(int *)context)
        return SQLITE_OK;
    /* Every way to create a temporary object inserts into the schema of `temp`. */
    if ((action == SQLITE_INSERT || action == SQLITE_PRAGMA) && sqlite3_stricmp(db, "temp") == 0)
        return SQLITE_DENY;
    if (context) {
        if (is_local_table(action == SQLITE_CREATE_VTABLE ? two : one))
            return SQLITE_DENY;
        if (is_altering && action == SQLITE_PRAGMA && strcmp(one, "quick_check") == 0)
            return SQLITE_OK; /* ADD COLUMN checks its constraints with it */
        is_altering |= action == SQLITE_ALTER_TABLE;
        has_created_virtual_table |= action == SQLITE_CREATE_VTABLE;
    }
    switch (action) {
    case SQLITE_READ:
    case SQLITE_SELECT:
        return SQLITE_OK;
    case SQLITE_PRAGMA: /* these are used by full-text search */
        return strcmp(one, "data_version") == 0 || strcmp(one, "page_size") == 0 ? SQLITE_OK
                                                                                : SQLITE_DENY;
    case SQLITE_ANALYZE: /* the connection would keep its statistics after a rollback */
    case SQLITE_TRANSACTION:
    case SQLITE_SAVEPOINT:
    case SQLITE_ATTACH:
    case SQLITE_DETACH:
    case SQLITE_CREATE_TEMP_INDEX:
    case SQLITE_CREATE_TEMP_TABLE:
    case SQLITE_CREATE_TEMP_TRIGGER:
    case SQLITE_CREATE_TEMP_VIEW:
        return SQLITE_DENY;
    }
    int is_ours = (one && sqlite3_stricmp(one, "libraft_applied") == 0) ||
                  (two && sqlite3_stricmp(two, "libraft_applied") == 0);
    return is_ours ? SQLITE_DENY : SQLITE_OK;
}

/* ---------------------------------------------------------------- the state machine */

/* Runs statements of the program's own. */
static int run_own(const char *sql)
{
    is_own = 1;
    int code = sqlite3_exec(writer, sql, NULL, NULL, NULL);
    is_own = 0;
    return code;
}

/* Other errors are results, since every process gets the same. These may affect a single
 * process. */
static int is_failure(int code)
{
    if (code == SQLITE_CORRUPT_VTAB) /* see is_misuse */
        return 0;
    switch (code & 0xff) {
    case SQLITE_BUSY:
    case SQLITE_CANTOPEN:
    case SQLITE_CORRUPT:
    case SQLITE_FULL:
    case SQLITE_INTERNAL:
    case SQLITE_INTERRUPT:
    case SQLITE_IOERR:
    case SQLITE_NOMEM:
    case SQLITE_NOTADB:
    case SQLITE_PROTOCOL:
        return 1;
    }
    return 0;
}

/* Whether every process got the SQLITE_CORRUPT_VTAB of an entry, which has been rolled back. An
 * external-content or contentless full-text index reports a client's mistakes with that code. So
 * it is taken for one if there is such an index, and no other virtual table is damaged. */
static int is_misuse(void)
{
    static const char sql[] =
        "WITH stored(name) AS (SELECT name FROM main.sqlite_master WHERE type = 'table') "
        "SELECT CASE WHEN sql LIKE '%rtree%' AND name || '_node' IN stored"
        "  THEN rtreecheck(name) = 'ok' ELSE 1 END,"
        " sql LIKE '%fts%' AND (name || '_idx' IN stored OR name || '_segdir' IN stored),"
        " replace(sql, ' ', '') LIKE '%content=%',"
        " printf('INSERT INTO \"%w\"(\"%w\") VALUES (''integrity-check'')', name, name) "
        "FROM main.sqlite_master WHERE type = 'table' AND rootpage = 0";
    sqlite3_stmt *tables = NULL;
    int has_external = has_created_virtual_table;
    is_own = 1;
    int code = sqlite3_prepare_v2(writer, sql, -1, &tables, NULL);
    while (code == SQLITE_OK && (code = sqlite3_step(tables)) == SQLITE_ROW) {
        int is_text = sqlite3_column_int(tables, 1), is_external = sqlite3_column_int(tables, 2);
        const char *check_index = (const char *)sqlite3_column_text(tables, 3);
        has_external |= is_text && is_external;
        code = sqlite3_column_int(tables, 0) && check_index ? SQLITE_OK : SQLITE_CORRUPT_VTAB;
        if (code == SQLITE_OK && is_text && !is_external)
            code = sqlite3_exec(writer, check_index, NULL, NULL, NULL);
    }
    sqlite3_finalize(tables);
    is_own = 0;
    return code == SQLITE_DONE && has_external;
}

/* An entry is the time in milliseconds, a space, and the request. */
static int apply_entry(const libraft_entry *entry, FILE *answer)
{
    char *request = NULL, *text = allocated(strndup((const char *)entry->data, entry->data_len));
    entry_ms = strtoll(text, &request, 10);
    entry_random = entry->index;
    has_created_virtual_table = 0;
    sqlite3_set_last_insert_rowid(writer, 0);
    int before = sqlite3_total_changes(writer), changes, unresolved = 0, unused;
    int code = run_own("SAVEPOINT entry");
    if (code == SQLITE_OK)
        code = run(writer, *request ? request + 1 : request, answer);
    sqlite3_db_status(writer, SQLITE_DBSTATUS_DEFERRED_FKS, &unresolved, &unused, 0);
    if (code == SQLITE_OK && unresolved) /* it would fail the whole transaction at its end */
        code = fail(answer, SQLITE_CONSTRAINT, "FOREIGN KEY constraint failed");
    free(text);
    if (is_failure(code))
        return code;
    changes = sqlite3_total_changes(writer) - before;
    if (code == SQLITE_OK)
        fprintf(answer, "ok %" PRIu64 " %d\n", entry->index, changes);
    else if (!sqlite3_get_autocommit(writer))
        run_own("ROLLBACK TO entry");
    if (code == SQLITE_CORRUPT_VTAB && !is_misuse())
        return code;
    return sqlite3_get_autocommit(writer) ? SQLITE_OK : run_own("RELEASE entry");
}

/* Says why a request fails. */
static void explain(libraft_request *request, const char *message)
{
    if (libraft_request_set_message(request, message, NULL) != LIBRAFT_OK)
        fprintf(stderr, "%s\n", message); /* it is not UTF-8 */
}

/* Applies entries in one transaction, together with the index of the last one. */
static int apply_together(const libraft_entry *const *entries, size_t from, size_t to,
                          libraft_results *results)
{
    int code = run_own("BEGIN IMMEDIATE");
    for (size_t i = from; i < to && code == SQLITE_OK; i++) {
        char *answer = NULL, set_index[128];
        size_t length = 0;
        FILE *out = allocated(open_memstream(&answer, &length));
        code = apply_entry(entries[i], out);
        fclose(out);
        if (libraft_results_set(results, i, answer, length, NULL) != LIBRAFT_OK)
            fprintf(stderr, "the result of entry %" PRIu64 " is lost\n", entries[i]->index);
        free(answer);
        /* After ON CONFLICT ROLLBACK, the entries before this one are undone as well. */
        if (code == SQLITE_OK && sqlite3_get_autocommit(writer))
            code = to - from > 1 ? SQLITE_ABORT : run_own("BEGIN IMMEDIATE");
        snprintf(set_index, sizeof set_index,
                 "UPDATE libraft_applied SET entry = %" PRIu64 "; COMMIT", entries[i]->index);
        if (code == SQLITE_OK && i + 1 == to)
            code = run_own(set_index);
    }
    return code;
}

static int32_t apply_entries(void *context, libraft_request *request,
                             const libraft_entry *const *entries,
                             size_t count, libraft_results *results)
{
    (void)context;
    int code = apply_together(entries, 0, count, results);
    if (code == SQLITE_ABORT) {
        code = SQLITE_OK;
        for (size_t i = 0; i < count && code == SQLITE_OK; i++)
            code = apply_together(entries, i, i + 1, results);
    }
    if (code == SQLITE_OK)
        return LIBRAFT_OK;
    const char *message =
        code == SQLITE_CORRUPT_VTAB ? "a virtual table is damaged" : sqlite3_errmsg(writer);
    explain(request, message);
    if (!sqlite3_get_autocommit(writer))
        run_own("ROLLBACK");
    return LIBRAFT_ERR_APPLY_FAILED;
}

/* SQLite does not sync its write-ahead log at each transaction (synchronous = NORMAL), since
 * libraft has a log of its own. What has left the write-ahead log is durable already. */
static int32_t sync_log(void *context, libraft_request *request)
{
    (void)context, (void)request;
    sqlite3_file *log = NULL;
    int code = sqlite3_file_control(writer, "main", SQLITE_FCNTL_JOURNAL_POINTER, &log);
    if (code == SQLITE_OK && log->pMethods)
        code = log->pMethods->xSync(log, SQLITE_SYNC_NORMAL);
    return code == SQLITE_OK ? LIBRAFT_OK : LIBRAFT_ERR_SYNC_FAILED;
}

/* Runs after each commit, in place of SQLite's automatic checkpoint. That ignores errors, and never
 * restarts the write-ahead log while reads overlap. So a long log waits for the open reads. */
static int checkpoint(void *context, sqlite3 *db, const char *name, int frames)
{
    (void)context;
    static int truncate_at_frames = LOG_FRAMES_MAX;
    int code = SQLITE_OK;
    if (frames < LOG_FRAMES_MAX)
        truncate_at_frames = LOG_FRAMES_MAX;
    if (frames >= truncate_at_frames) {
        /* The busy handler could wait for a lock that has passed to a newer read. */
        sqlite3_busy_timeout(db, 0);
        for (int ms = 0; ms < TRUNCATE_WAIT_MS; ms += sqlite3_sleep(10)) {
            code = sqlite3_wal_checkpoint_v2(db, name, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
            if (code != SQLITE_BUSY)
                break;
        }
        sqlite3_busy_timeout(db, BUSY_TIMEOUT_MS);
        if (code == SQLITE_BUSY) /* a snapshot or a long read must not delay every commit */
            truncate_at_frames = 2 * frames;
    } else if (frames >= CHECKPOINT_FRAMES) {
        code = sqlite3_wal_checkpoint_v2(db, name, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);
    }
    return code == SQLITE_BUSY ? SQLITE_OK : code;
}

static int read_index(sqlite3 *db, uint64_t *index)
{
    sqlite3_stmt *statement = NULL;
    sqlite3_prepare_v2(db, "SELECT entry FROM libraft_applied", -1, &statement, NULL);
    int found = sqlite3_step(statement) == SQLITE_ROW;
    if (found)
        *index = (uint64_t)sqlite3_column_int64(statement, 0);
    sqlite3_finalize(statement);
    return found;
}

static int open_writer(void)
{
    static const struct {
        const char *name;
        int arguments;
        void (*run)(sqlite3_context *, int, sqlite3_value **);
    } functions[] = {{"random", 0, sql_random},
                     {"randomblob", 1, sql_randomblob},
                     {"changes", 0, sql_refused},
                     {"total_changes", 0, sql_refused},
                     {"fts3_tokenizer", 1, sql_refused},
                     {"fts3_tokenizer", 2, sql_refused},
                     {"sqlite_version", 0, sql_refused},
                     {"sqlite_source_id", 0, sql_refused}};
    int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
    int code = sqlite3_open_v2(database, &writer, flags, "entry-time");
    sqlite3_busy_timeout(writer, BUSY_TIMEOUT_MS);
    sqlite3_extended_result_codes(writer, 1);
    sqlite3_wal_hook(writer, checkpoint, NULL);
    /* A temporary folder that is missing or full would stop all processes at one statement. */
    if (code == SQLITE_OK)
        code = run_own("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;"
                       "PRAGMA temp_store = MEMORY; PRAGMA journal_size_limit = 4194304;"
                       "PRAGMA foreign_keys = ON; BEGIN IMMEDIATE;"
                       "CREATE TABLE IF NOT EXISTS libraft_applied(entry INTEGER NOT NULL);"
                       "INSERT INTO libraft_applied"
                       " SELECT 0 WHERE NOT EXISTS (SELECT * FROM libraft_applied); COMMIT");
    for (size_t i = 0; i < sizeof functions / sizeof *functions && code == SQLITE_OK; i++)
        code = sqlite3_create_function(writer, functions[i].name, functions[i].arguments,
                                       SQLITE_UTF8, NULL, functions[i].run, NULL, NULL);
    sqlite3_set_authorizer(writer, authorize, &is_own);
    sqlite3_db_config(writer, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
    sqlite3_limit(writer, SQLITE_LIMIT_LENGTH, VALUE_BYTES_MAX);
    return code;
}

/* A descriptor of the database, for `rename_received`. It stays open as long as that is the file's
 * name: to close any descriptor of a file releases SQLite's locks on it. */
static int database_descriptor;

/* The path of a file in the folder that a restore fills, or of that folder for "". */
static char *in_received(char path[PATH_MAX], const char *name)
{
    snprintf(path, PATH_MAX, "%s/received/%s", directory, name);
    return path;
}

static void remove_received(void)
{
    static const char *const names[] = {"sql.db", "sql.db-wal", "sql.db-shm", ""};
    char path[PATH_MAX];
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        remove(in_received(path, names[i]));
}

static int32_t open_machine(void *context, libraft_request *request)
{
    static sqlite3_vfs vfs;
    vfs = *sqlite3_vfs_find(NULL);
    vfs.zName = "entry-time";
    vfs.xCurrentTimeInt64 = get_entry_time;
    sqlite3_vfs_register(&vfs, 0);
    remove_received(); /* a crash may have interrupted a restore */
    database_descriptor = open(database, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    int code = open_writer();
    uint64_t index = 0;
    /* After a crash of the process alone, the database has more than what is durable. */
    if (code == SQLITE_OK && read_index(writer, &index) && sync_log(context, request) == LIBRAFT_OK)
        return libraft_request_set_opened(request, index, NULL);
    explain(request, sqlite3_errmsg(writer));
    return LIBRAFT_ERR_OPEN_FAILED;
}

/* ---------------------------------------------------------------- snapshots */

/* A view of the database while it changes: the file, and the beginning of the write-ahead log. As
 * long as the transaction of `db` is open, SQLite changes neither, and appends to the log only. */
struct view {
    sqlite3 *db;
    sqlite3_int64 log_bytes; /* 0 if the file alone has everything */
};

static void release_snapshot(void *context, void *snapshot)
{
    (void)context;
    struct view *view = snapshot;
    sqlite3_close(view->db);
    free(view);
}

static int32_t prepare_snapshot(void *context, libraft_request *request)
{
    struct view *view = allocated(calloc(1, sizeof *view));
    int frames = 0, moved = 0, page_bytes = 0;
    uint64_t index;
    sqlite3_stmt *page_size = NULL;
    int code = sqlite3_open_v2(database, &view->db, SQLITE_OPEN_READONLY, NULL);
    /* The transaction comes first, so that the log cannot be reset after it was measured. */
    if (code == SQLITE_OK)
        code = sqlite3_exec(view->db, "BEGIN", NULL, NULL, NULL);
    if (code == SQLITE_OK && read_index(view->db, &index))
        code = sqlite3_wal_checkpoint_v2(writer, NULL, SQLITE_CHECKPOINT_PASSIVE, &frames, &moved);
    sqlite3_prepare_v2(view->db, "PRAGMA page_size", -1, &page_size, NULL);
    if (sqlite3_step(page_size) == SQLITE_ROW)
        page_bytes = sqlite3_column_int(page_size, 0);
    sqlite3_finalize(page_size);
    /* Old readers can keep SQLite from moving the whole log into the file. */
    if (moved < frames)
        view->log_bytes = 32 + (sqlite3_int64)frames * (24 + page_bytes);
    if (code == SQLITE_OK && page_bytes && libraft_request_set_snapshot(request, view, NULL) == 0)
        return LIBRAFT_OK;
    explain(request, sqlite3_errmsg(view->db));
    release_snapshot(context, view);
    return LIBRAFT_ERR_SAVE_FAILED;
}

/* Writes one file of a folder: its kind, its name and its length, and then its content. */
static int32_t send_file(libraft_snapshot_writer *out, const char *name, sqlite3_file *file,
                         sqlite3_int64 bytes)
{
    unsigned char *buffer = allocated(malloc(COPY_BYTES));
    size_t head = (size_t)sprintf((char *)buffer, "\2%c%c%s", (int)strlen(name), 0, name);
    for (int shift = 0; shift < 64; shift += 8)
        buffer[head++] = (unsigned char)(bytes >> shift);
    int32_t code = libraft_snapshot_writer_write(out, buffer, head, NULL);
    for (sqlite3_int64 at = 0; at < bytes && code == LIBRAFT_OK; at += COPY_BYTES) {
        int length = bytes - at < COPY_BYTES ? (int)(bytes - at) : COPY_BYTES;
        code = file->pMethods->xRead(file, buffer, length, at) == SQLITE_OK
                   ? libraft_snapshot_writer_write(out, buffer, (size_t)length, NULL)
                   : LIBRAFT_ERR_IO;
    }
    free(buffer);
    return code;
}

/* This runs while more entries are applied. It writes the bytes of a folder itself, as
 * docs/internals/formats.md describes them, and reads through SQLite's own descriptors.
 * libraft_snapshot_writer_write_folder would need a copy of the files, which change meanwhile. */
static int32_t save_snapshot(void *context, libraft_request *request, void *snapshot,
                             libraft_snapshot_writer *out)
{
    (void)context, (void)request;
    struct view *view = snapshot;
    sqlite3_file *file = NULL, *log = NULL;
    sqlite3_int64 bytes = 0;
    sqlite3_file_control(view->db, "main", SQLITE_FCNTL_FILE_POINTER, &file);
    sqlite3_file_control(view->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &log);
    if (file->pMethods->xFileSize(file, &bytes) != SQLITE_OK)
        return LIBRAFT_ERR_IO;
    int32_t code = libraft_snapshot_writer_write(out, "lrfold\0\1", 8, NULL);
    if (code == LIBRAFT_OK)
        code = send_file(out, "sql.db", file, bytes);
    if (code == LIBRAFT_OK)
        code = send_file(out, "sql.db-wal", log, view->log_bytes);
    return code == LIBRAFT_OK ? libraft_snapshot_writer_write(out, "\0", 1, NULL) : code;
}

static int sync_directory(void)
{
    int folder = open(directory, O_RDONLY | O_CLOEXEC);
    int code = fsync(folder) == 0 ? SQLITE_OK : SQLITE_IOERR;
    close(folder);
    return code;
}

/* Gives the received file the name of the database, whose connections are closed. Returns
 * SQLITE_BUSY if anything else has the old file open, since that would go on reading it. */
static int rename_received(const char *received)
{
    char log[PATH_MAX];
    struct stat old;
    snprintf(log, sizeof log, "%s/sql.db-wal", directory);
    /* The last connection has moved the write-ahead log into the file, and deleted it. It must not
     * return after a power cut, because SQLite would apply it to the new file. */
    if (access(log, F_OK) == 0 || fstat(database_descriptor, &old) != 0 ||
        chmod(received, old.st_mode) != 0)
        return SQLITE_BUSY;
    if (sync_directory() != SQLITE_OK)
        return SQLITE_IOERR;
    /* Linux grants a lease only on a file that nothing else has open. An open() then waits, and
     * sends a signal: SIGURG is ignored, but the default would end this process. */
    if (fcntl(database_descriptor, F_SETSIG, SIGURG) != 0 ||
        fcntl(database_descriptor, F_SETLEASE, F_WRLCK) != 0)
        return SQLITE_BUSY;
    int code = rename(received, database) == 0 ? sync_directory() : SQLITE_IOERR;
    /* A process that waits has found the old file. With two bytes, it gets an error. */
    if (code == SQLITE_OK && ftruncate(database_descriptor, 2) != 0)
        code = SQLITE_IOERR;
    close(database_descriptor);
    database_descriptor = open(database, O_RDWR | O_CLOEXEC);
    return code;
}

/* Like `rename_received`, once the reads of clients have ended. */
static int switch_to(const char *received)
{
    struct timespec deadline;
    clock_gettime(CLOCK_REALTIME, &deadline);
    deadline.tv_sec += RESTORE_WAIT_S;
    if (pthread_rwlock_timedwrlock(&file_lock, &deadline) != 0)
        return SQLITE_BUSY;
    sqlite3_close(writer);
    int code = rename_received(received), reopened = open_writer();
    pthread_rwlock_unlock(&file_lock);
    return reopened == SQLITE_OK ? code : SQLITE_CANTOPEN;
}

/* Replaces the database in one transaction. That writes it twice more, but disturbs no reader. */
static int copy_from(const char *received)
{
    sqlite3 *source = NULL;
    sqlite3_open_v2(received, &source, SQLITE_OPEN_READWRITE, NULL);
    sqlite3_backup *copy = sqlite3_backup_init(writer, "main", source, "main");
    int code = copy ? sqlite3_backup_step(copy, -1) : SQLITE_ERROR;
    sqlite3_backup_finish(copy);
    sqlite3_close(source);
    return code == SQLITE_DONE ? SQLITE_OK : code;
}

/* Moves the received write-ahead log into its database, durably, so that one file has the state. */
static int merge_log(const char *received)
{
    sqlite3 *db = NULL;
    int code = sqlite3_open_v2(received, &db, SQLITE_OPEN_READWRITE, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_exec(db, "PRAGMA synchronous = FULL; PRAGMA wal_checkpoint(TRUNCATE)", NULL,
                            NULL, NULL);
    sqlite3_close(db);
    return code;
}

/* A crash at any point leaves the old state or the new one, which includes its index. */
static int32_t restore_snapshot(void *context, libraft_request *request,
                                libraft_snapshot_reader *reader)
{
    char path[PATH_MAX];
    libraft_error *error = NULL;
    if (libraft_snapshot_reader_read_folder(reader, in_received(path, ""), &error) != LIBRAFT_OK) {
        explain(request, libraft_error_message(error));
        libraft_error_free(error);
        remove_received();
        return LIBRAFT_ERR_RESTORE_FAILED;
    }
    int code = merge_log(in_received(path, "sql.db"));
    if (code == SQLITE_OK)
        code = switch_to(path);
    if (code == SQLITE_BUSY)
        code = copy_from(path);
    remove_received();
    if (code == SQLITE_OK)
        return sync_log(context, request);
    explain(request, sqlite3_errstr(code));
    return LIBRAFT_ERR_RESTORE_FAILED;
}

/* ---------------------------------------------------------------- the requests of clients */

static void propose(struct client *client, const char *request)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    char *entry = NULL;
    int length = asprintf(&entry, "%lld %s", now.tv_sec * 1000LL + now.tv_nsec / 1000000, request);
    allocated(length < 0 ? NULL : entry);
    libraft_error *error = NULL;
    libraft_call *call = NULL;
    const libraft_completion *done = NULL;
    if (libraft_group_propose(group, entry, (size_t)length, NULL, &call, &error) ||
        libraft_call_get_completion(call, 0, &done, &error))
        refuse(client, error);
    else
        fwrite(done->result, 1, done->result_len, client->answer);
    libraft_call_free(call);
    free(entry);
}

/* Each read has a connection of its own, so that none keeps a restore from replacing the file. */
static int run_locally(const char *request, FILE *answer)
{
    sqlite3 *db = NULL;
    pthread_rwlock_rdlock(&file_lock);
    sqlite3_open_v2(database, &db, SQLITE_OPEN_READONLY, NULL);
    sqlite3_busy_timeout(db, BUSY_TIMEOUT_MS);
    sqlite3_exec(db, "PRAGMA temp_store = MEMORY", NULL, NULL, NULL);
    sqlite3_set_authorizer(db, authorize, NULL);
    int code = run(db, request, answer);
    sqlite3_close(db);
    pthread_rwlock_unlock(&file_lock);
    return code;
}

static void serve_sql(struct client *client, const char *request)
{
    int code = run_locally(request, client->answer) & 0xff;
    if (code == SQLITE_OK) {
        fputs("ok\n", client->answer);
    } else if (code == SQLITE_READONLY || code == SQLITE_ERROR) {
        /* It is a change, or names a table that this process does not have yet. */
        rewind(client->answer);
        propose(client, request);
    }
}

static void linearizable(struct client *client, const char *request)
{
    /* After this, the database of this process has everything that was acknowledged before. */
    libraft_error *error = NULL;
    if (libraft_group_read_index(group, NULL, NULL, &error) != LIBRAFT_OK)
        refuse(client, error);
    else
        serve_sql(client, request);
}

static void status(struct client *client, const char *arguments)
{
    (void)arguments;
    const libraft_group_status *now = NULL;
    libraft_error *error = NULL;
    if (libraft_group_get_status(group, &now, &error) != LIBRAFT_OK)
        refuse(client, error);
    else
        fprintf(client->answer,
                "ok role=%s term=%" PRIu64 " leader=%" PRIu64 " first=%" PRIu64 " last=%" PRIu64
                " commit=%" PRIu64 " applied=%" PRIu64 " snapshot=%" PRIu64 "\n",
                role_name(now->role), now->term, now->leader ? now->leader->node_id : 0,
                now->first_index, now->last_index, now->commit_index, now->applied_index,
                now->snapshot_index);
    libraft_free(now);
}

static void members(struct client *client, const char *arguments)
{
    (void)arguments;
    const libraft_member *const *all = NULL;
    size_t count = 0;
    libraft_error *error = NULL;
    if (libraft_group_members(group, &all, &count, &error) != LIBRAFT_OK) {
        refuse(client, error);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const libraft_member *member = all[i];
        fprintf(client->answer, "[%" PRIu64 ",\"%s\",\"%s\"]\n", member->node_id,
                member_role_name(member->role), member->address);
    }
    fputs("ok\n", client->answer);
    libraft_free(all);
}

static void change(struct client *client, int32_t kind, const char *arguments)
{
    char *rest = NULL;
    libraft_member_change step = {.struct_size = sizeof step, .kind = kind};
    step.node_id = strtoull(arguments, &rest, 10);
    step.address = *rest == ' ' ? rest + 1 : NULL;
    libraft_error *error = NULL;
    int32_t code = kind ? libraft_group_change_membership(group, &step, 1, NULL, NULL, &error)
                        : libraft_group_transfer_leadership(group, step.node_id, NULL, NULL,
                                                            &error);
    if (code != LIBRAFT_OK)
        refuse(client, error);
    else
        fputs("ok\n", client->answer);
}

static int serve_line(struct client *client, char *line)
{
    static const struct {
        const char *name;
        void (*serve)(struct client *, const char *);
        int32_t change;
    } commands[] = {{".linearizable", linearizable, 0},
                    {".status", status, 0},
                    {".members", members, 0},
                    {".add", NULL, LIBRAFT_CHANGE_ADD_LEARNER},
                    {".promote", NULL, LIBRAFT_CHANGE_PROMOTE},
                    {".remove", NULL, LIBRAFT_CHANGE_REMOVE},
                    {".transfer", NULL, 0}};
    size_t name = strcspn(line, " ");
    const char *arguments = line[name] ? line + name + 1 : line + name;
    if (*line != '.') {
        serve_sql(client, line);
        return 0;
    }
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++)
        if (strlen(commands[i].name) == name && memcmp(line, commands[i].name, name) == 0) {
            if (commands[i].serve)
                commands[i].serve(client, arguments);
            else
                change(client, commands[i].change, arguments);
            return 0;
        }
    return refuse_request(client, "there are .linearizable, .status, .members, .add, .promote, "
                                  ".remove and .transfer");
}

/* ---------------------------------------------------------------- the program */

int main(int argc, char **argv)
{
    libraft_node_options options = {.struct_size = sizeof options};
    options.cluster = "sql";
    libraft_group_options group_options = {.struct_size = sizeof group_options};
    group_options.group_id = 1;
    const char *clients = read_options(argc, argv, &options, &group_options);

    char log_directory[PATH_MAX];
    if (snprintf(directory, sizeof directory, "%s", options.directory) >= (int)sizeof directory)
        errx(2, "the path of --directory is too long");
    snprintf(database, sizeof database, "%s/sql.db", directory);
    snprintf(log_directory, sizeof log_directory, "%s/raft", directory);
    options.directory = log_directory;
    mkdir(directory, 0777);  /* if this fails, libraft says why */
    setenv("TZ", "UTC0", 1); /* for datetime(..., 'localtime') */

    libraft_state_machine machine = {.struct_size = sizeof machine};
    machine.kind = LIBRAFT_MACHINE_ON_DISK;
    machine.open = open_machine;
    machine.apply = apply_entries;
    machine.sync = sync_log;
    machine.prepare_snapshot = prepare_snapshot;
    machine.save_snapshot = save_snapshot;
    machine.restore_snapshot = restore_snapshot;
    machine.release_snapshot = release_snapshot;

    libraft_node *node = NULL;
    libraft_error *error = NULL;
    block_stop_signals();
    check("set the log callback",
          libraft_set_log_callback(LIBRAFT_LOG_INFO, print_log_record, NULL, NULL, &error), &error);
    check("open the node", libraft_node_open(&options, &node, &error), &error);
    check("start the group", libraft_group_start(node, &group_options, &machine, &group, &error),
          &error);

    start_server(clients, (struct service){LINE_BYTES_MAX, serve_line});
    fprintf(stderr, "sql: node %" PRIu64 " serves clients on %s\n", options.node_id, clients);
    wait_for_stop_signal();
    check("close the node", libraft_node_close(node, NULL, NULL, &error), &error);
    sqlite3_close(writer); /* moves the write-ahead log into the database */
    return 0;
}
