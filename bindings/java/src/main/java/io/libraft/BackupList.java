package io.libraft;

import java.util.ArrayList;
import java.util.List;

/**
 * What an archive holds: the result of {@link Backup#list}.
 *
 * @param backups the backups of all formations, by group and oldest first
 * @param problems one sentence for each manifest that cannot be read
 */
public record BackupList(List<ArchivedBackup> backups, List<String> problems) {
    static BackupList read(FlatReader reader) {
        List<ArchivedBackup> backups = new ArrayList<>();
        List<String> problems = new ArrayList<>();
        while (reader.hasMore()) {
            if (reader.readBoolean()) {
                backups.add(ArchivedBackup.read(reader));
            } else {
                problems.add(reader.readText());
            }
        }
        return new BackupList(List.copyOf(backups), List.copyOf(problems));
    }
}
