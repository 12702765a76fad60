/* The source of an empty library. NativeLibrary.java says what it is for, and pom.xml builds it. */
typedef int empty;
