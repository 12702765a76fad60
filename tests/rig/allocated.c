/*
 * allocated_bytes() for tests in Java and Node.js, which cannot call C directly:
 *
 *   cc -shared -fPIC tests/rig/allocated.c -o allocated.node
 *
 * gives one library for both: Java loads it with System.load(), Node.js with require().
 */
#include "allocated.h"

#include <stddef.h>

/* For `package io.libraft; final class Allocated { static native long bytes(); }`. */
int64_t Java_io_libraft_Allocated_bytes(void *environment, void *class) {
  (void)environment, (void)class;
  return (int64_t)allocated_bytes();
}

/* Two functions of Node-API, declared as in node_api.h, which is not installed with every Node.js.
 * They are weak because Java has neither of them. */
typedef void *(*callback)(void *environment, void *info);
__attribute__((weak)) int napi_create_function(void *environment, const char *name, size_t length, callback function,
                                               void *data, void **result);
__attribute__((weak)) int napi_create_double(void *environment, double value, void **result);

static void *bytes(void *environment, void *info) {
  void *result = NULL;
  (void)info;
  napi_create_double(environment, (double)allocated_bytes(), &result);
  return result;
}

/* What require() returns. */
void *napi_register_module_v1(void *environment, void *exports) {
  (void)exports;
  void *function = NULL;
  napi_create_function(environment, "allocatedBytes", (size_t)-1, bytes, NULL, &function);
  return function;
}
