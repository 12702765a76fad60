// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.util.List;

/**
 * What an archive holds.
 *
 * @param backups The backups of all formations, by group and oldest first.
 * @param problems One sentence for each manifest that cannot be read.
 */
public record BackupList(List<Backup> backups, List<String> problems) {
    static BackupList read(ValueReader in) {
        in.readRecord();
        return new BackupList(in.readList(Backup::read), in.readList(ValueReader::readString));
    }
}
