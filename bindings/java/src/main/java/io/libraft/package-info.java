/**
 * Makes a Java program a member of a Raft cluster. Begin with {@link io.libraft.Store}, a
 * replicated key-value store, or with {@link io.libraft.Node} for a state machine of your own.
 *
 * <p>The jar is {@code io.libraft:libraft} in Maven, and the module {@code io.libraft}. It loads a
 * native library, so:
 *
 * <ul>
 *   <li>Pass {@code --enable-native-access=ALL-UNNAMED}, or on the module path
 *       {@code --enable-native-access=io.libraft}.
 *   <li>A shaded jar must not relocate this package.
 * </ul>
 */
package io.libraft;
