/* The C driver: see tests/conformance/PROTOCOL.md. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "host.h"
#include "modes.h"

/* Serves input lines until end-of-file, and then exits immediately. */
static void serve_lines(void) {
  char path[4096];
  ssize_t length = readlink("/proc/self/exe", path, sizeof path);
  struct answer hello;
  answer_begin(&hello, "!", "driver");
  fputs(" language=c runtime=", hello.out);
  print_hex(hello.out, path, length > 0 ? (size_t)length : 0);
  fputs(" protocol=1", hello.out);
  answer_end(&hello);
  char *line = NULL;
  size_t capacity = 0;
  while (getline(&line, &capacity, stdin) > 0) {
    serve(request_parse(line));
  }
  _Exit(0);
}

int main(int argc, char **argv) {
  if (argc == 1) {
    serve_lines();
  }
  if (argc == 4 && strcmp(argv[1], "exit") == 0) {
    return run_exit(argv[2], argv[3]);
  }
  fputs("usage: driver-c [exit CASE DIRECTORY]\n", stderr);
  return 2;
}
