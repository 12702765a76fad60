package io.libraft.testing;

import io.libraft.GroupOptions;

import java.lang.reflect.AccessibleObject;
import java.lang.reflect.Field;
import java.lang.reflect.Method;

/** Copies options. They have no public getters, so this uses reflection within the jar. */
final class OptionCopies {
    private OptionCopies() {}

    static GroupOptions of(GroupOptions options) {
        try {
            Field groupId = GroupOptions.class.getDeclaredField("groupId");
            Field writer = GroupOptions.class.getDeclaredField("options");
            Method copyFrom = writer.getType().getDeclaredMethod("copyFrom", writer.getType());
            AccessibleObject.setAccessible(
                    new AccessibleObject[] {groupId, writer, copyFrom}, true);
            GroupOptions copy = new GroupOptions(groupId.getLong(options));
            copyFrom.invoke(writer.get(copy), writer.get(options));
            return copy;
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException("the options cannot be copied", e);
        }
    }
}
