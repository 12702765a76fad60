package io.libraft;

import static io.libraft.OneNode.assertFails;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

class BackupTest {
    @Test
    void backupsAreMadeFoundAndRemoved() throws Exception {
        MemoryStorage archive = new MemoryStorage();
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            one.propose("a");
            Backup first = OneNode.await(one.group.backup(archive));
            assertEquals(1, first.groupId());
            assertEquals(one.group.status().term(), first.term());
            assertEquals(4 + 2 + 1, first.bytes());
            assertEquals(first.bytes(), first.writtenBytes());

            one.propose("b");
            Backup second = OneNode.await(one.group.backup(archive));
            assertTrue(second.index() > first.index());
            assertEquals(Optional.of(second), Backup.find(archive, 1, 0, true));
            assertEquals(Optional.of(first), Backup.find(archive, 1, second.index(), true));
            assertEquals(Optional.empty(), Backup.find(archive, 1, first.index(), true));
            assertEquals(Optional.empty(), Backup.find(archive, 2, 0, true));

            Backup.remove(archive, 1, second.index());
            assertEquals(Optional.of(first), Backup.find(archive, 1, 0, false));
        }
    }

    @Test
    void aScheduledBackupIsListedAndPrunedOnceItIsRemoved() throws Exception {
        MemoryStorage archive = new MemoryStorage();
        assertEquals(new BackupList(List.of(), List.of()), Backup.list(archive));
        GroupOptions options = OneNode.groupOptions().backupTo(archive);
        try (OneNode one = new OneNode(OneNode.folder(), new Ledger(), options).ready()) {
            Instant deadline = Instant.now().plusSeconds(60);
            while (one.group.status().backupIndex() == 0) {
                assertTrue(Instant.now().isBefore(deadline));
                Thread.sleep(5);
            }
            assertEquals(Optional.empty(), one.group.status().backupFailure());
            one.propose("a");
            Backup made = OneNode.await(one.group.backup(archive));
            ArchivedBackup newest = Backup.list(archive).backups().get(1);
            assertEquals(made, newest.backup());
            assertEquals(one.group.status().formation(), newest.formation());
            Backup.remove(archive, 1, made.index());
        }
        assertEquals(1, Backup.prune(archive));
        archive.put("backups/stray", new byte[0]);
        BackupList list = Backup.list(archive);
        assertEquals(List.of(1, 1), List.of(list.backups().size(), list.problems().size()));
    }

    @Test
    void aNewGroupBeginsWithABackup() throws Exception {
        Path files = OneNode.folder();
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            one.propose("a");
            OneNode.await(one.group.backup(Storage.directory(files)));
            one.propose("later");
        }
        Ledger restored = new Ledger();
        GroupOptions options = OneNode.groupOptions().restoreFrom(Storage.directory(files));
        try (OneNode other = new OneNode(OneNode.folder(), restored, options).ready()) {
            assertEquals(List.of("a"), restored.entries);
            assertEquals("2", other.propose("b"));
        }
    }

    @Test
    void aDamagedBackupIsFoundByReadingIt() throws Exception {
        MemoryStorage archive = new MemoryStorage();
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            one.propose("a");
            OneNode.await(one.group.backup(archive));
        }
        String block = archive.list("backup-blocks/").get(0);
        archive.put(block, OneNode.bytes("something else"));
        assertTrue(Backup.find(archive, 1, 0, false).isPresent());
        LibraftException error =
                assertFails(ErrorCode.CORRUPTED, () -> Backup.find(archive, 1, 0, true));
        assertTrue(error.message().contains(block), error.message());
    }

    @Test
    void theExceptionOfAnArchiveIsTheErrorOfTheBackup() throws Exception {
        MemoryStorage archive =
                new MemoryStorage() {
                    @Override
                    public void put(String name, byte[] data) throws Exception {
                        throw new IOException("no network");
                    }
                };
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            one.propose("a");
            LibraftException error =
                    assertFails(
                            ErrorCode.IO, () -> OneNode.await(one.group.backup(archive)));
            assertTrue(error.message().contains("no network"), error.message());
            assertEquals("2", one.propose("b"));
            assertFails(
                    ErrorCode.INVALID_ARGUMENT, () -> OneNode.await(one.group.backup(null)));
        }
        assertFails(ErrorCode.INVALID_ARGUMENT, () -> Backup.find(archive, -1, 0, false));
        assertFails(ErrorCode.INVALID_ARGUMENT, () -> Backup.remove(null, 1, 1));
    }
}
