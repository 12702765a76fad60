/**
 * A cluster of real nodes in one process, for the tests of your program: see {@link
 * io.libraft.testing.Cluster}. It needs no test framework.
 */
package io.libraft.testing;
