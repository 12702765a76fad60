package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

class ReadmeTest {
    @Test
    void theProgramInTheReadmeWorksAsItStandsThere() throws Exception {
        runTwice("bindings/java/README.md", "Hello.java");
    }

    @Test
    void theProgramForUsersOfSofaJraftWorksAsItStandsThere() throws Exception {
        runTwice("docs/coming-from.md", "Counter.java");
    }

    /** Runs the first program of a page twice: the second run must continue the count. */
    private static void runTwice(String page, String file) throws Exception {
        String text = Files.readString(Programs.ROOT.resolve(page));
        Matcher program =
                Pattern.compile("```java\n(import .*?)```", Pattern.DOTALL).matcher(text);
        assertTrue(program.find());
        Path folder = OneNode.folder();
        Files.writeString(folder.resolve(file), program.group(1));
        for (int count = 1; count <= 2; count++) {
            Programs.Ended ended =
                    Programs.run(folder, "-cp", Programs.binding().toString(), file);
            assertEquals("the counter is " + count + "\n", ended.out(), ended.err());
            assertEquals(0, ended.code());
        }
    }
}
