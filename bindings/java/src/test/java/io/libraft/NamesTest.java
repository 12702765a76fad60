package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.StringWriter;
import java.lang.reflect.Modifier;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import javax.tools.JavaCompiler;
import javax.tools.JavaFileObject;
import javax.tools.SimpleJavaFileObject;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;

/** Conflicts between the names of the public classes and those of Java's own classes. */
class NamesTest {
    /** The packages that programs often import as a whole, besides {@code io.libraft.*}. */
    private static final List<String> PACKAGES =
            List.of(
                    "java.io",
                    "java.net",
                    "java.nio",
                    "java.nio.file",
                    "java.time",
                    "java.util",
                    "java.util.concurrent",
                    "java.util.function");

    private static List<String> publicClasses() throws Exception {
        try (Stream<Path> files = Files.list(Programs.binding().resolve("io/libraft"))) {
            return files.map(file -> file.getFileName().toString())
                    .filter(name -> name.endsWith(".class") && !name.contains("$"))
                    .map(name -> name.substring(0, name.length() - ".class".length()))
                    .filter(NamesTest::isPublic)
                    .sorted()
                    .toList();
        }
    }

    private static boolean isPublic(String name) {
        try {
            Class<?> found =
                    Class.forName("io.libraft." + name, false, Node.class.getClassLoader());
            return Modifier.isPublic(found.getModifiers());
        } catch (ClassNotFoundException e) {
            throw new IllegalStateException(e);
        }
    }

    @Test
    void everyClassCanBeNamedInAProgramThatImportsWholePackages() throws Exception {
        StringBuilder program = new StringBuilder("import io.libraft.*;\n");
        PACKAGES.forEach(name -> program.append("import ").append(name).append(".*;\n"));
        program.append("class Program {\n");
        List<String> names = publicClasses();
        assertTrue(names.contains("Node") && names.contains("UsageException"), names.toString());
        names.forEach(
                name ->
                        program.append("  Class<?> a")
                                .append(name)
                                .append(" = ")
                                .append(name)
                                .append(".class;\n"));
        program.append("}\n");

        JavaCompiler compiler = ToolProvider.getSystemJavaCompiler();
        StringWriter output = new StringWriter();
        List<String> options =
                List.of(
                        "-proc:none",
                        "-cp",
                        Programs.binding().toString(),
                        "-d",
                        OneNode.folder().toString());
        compiler.getTask(output, null, null, options, null, List.of(source(program.toString())))
                .call();
        assertEquals("", output.toString());
    }

    private static JavaFileObject source(String text) {
        return new SimpleJavaFileObject(
                URI.create("string:///Program.java"), JavaFileObject.Kind.SOURCE) {
            @Override
            public CharSequence getCharContent(boolean ignoreEncodingErrors) {
                return text;
            }
        };
    }
}
