import io.libraft.Events;
import io.libraft.Group;
import io.libraft.GroupEvent;
import io.libraft.Role;
import java.lang.reflect.RecordComponent;
import java.util.Locale;
import java.util.Optional;

/** Prints the events of a group. The protocol has the names of their records, in snake case. */
final class EventPrinter {
    private final String place;
    private final Group group;
    private Events events;

    EventPrinter(String node, Group group) {
        this.group = group;
        place = "! event node=" + node + " group=" + group.groupId() + " kind=";
    }

    void turn(boolean on) {
        if (events != null) {
            events.close();
        }
        if (on) {
            events = group.events();
            events.forEachAsync(this::print);
        }
    }

    private void print(GroupEvent event) {
        StringBuilder line = new StringBuilder(place + snake(event.getClass().getSimpleName()));
        for (RecordComponent field : event.getClass().getRecordComponents()) {
            try {
                Object value = field.getAccessor().invoke(event);
                line.append(" " + snake(field.getName()) + "=" + word(value));
            } catch (ReflectiveOperationException e) {
                throw new IllegalStateException(e);
            }
        }
        Driver.print(line.toString());
    }

    private static String word(Object value) {
        if (value instanceof Optional<?> id) {
            return id.map(Object::toString).orElse("0");
        }
        return value instanceof Role role ? StatusWords.of(role) : value.toString();
    }

    private static String snake(String name) {
        return name.replaceAll("(?<=.)(?=[A-Z])", "_").toLowerCase(Locale.ROOT);
    }
}
