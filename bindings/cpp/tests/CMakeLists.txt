# The tests of the C++ headers. ffi/tests/CMakeLists.txt adds this folder, and has the functions.
cmake_minimum_required(VERSION 4.4)
enable_language(CXX)
find_package(doctest REQUIRED)
set(CMAKE_CXX_EXTENSIONS OFF)
add_compile_options(-Wshadow -Wconversion -Wsign-conversion -Wold-style-cast -Wnon-virtual-dtor
  -Woverloaded-virtual)

file(GLOB sources CONFIGURE_DEPENDS *.cpp)
add_test_program(cpp-tests cpp ${sources})
target_link_libraries(cpp-tests PRIVATE doctest::doctest)
# doctest includes <ciso646>, and its macros use __COUNTER__.
target_compile_options(cpp-tests PRIVATE "$<$<CXX_COMPILER_ID:Clang>:-Wno-cpp;-Wno-c2y-extensions>")

# The target all_verify_interface_header_sets compiles each header alone.
file(GLOB_RECURSE headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/*.hpp")
add_library(headers INTERFACE)
target_sources(headers INTERFACE
  FILE_SET HEADERS BASE_DIRS "${PROJECT_SOURCE_DIR}/include" FILES ${headers})
set_target_properties(headers PROPERTIES VERIFY_INTERFACE_HEADER_SETS ON)

if(LIBRAFT_TEST_SANITIZER)
  return()
endif()

extract_program(header.cpp include/libraft.hpp [[/A COMPLETE PROGRAM/,/ CALLS$/s/^ \*   //p]])
add_manual_program(cpp-header header.cpp "the sum is 5\n.*the sum is 10")
add_manual_program(cpp-braft "${PROJECT_SOURCE_DIR}/examples/coming-from/braft.cpp"
  "the counter is 1\n.*the counter is 2")
add_manual_program(cpp-hello "${hello}/hello.cpp" "${counts_runs}")
add_manual_program(cpp-hello-store "${hello}/store.cpp" "the counter is 1\n.*the counter is 2")
set(guides "${PROJECT_SOURCE_DIR}/examples/cpp/guides")
add_manual_program(cpp-epoll "${guides}/epoll.cpp" "${counts_runs}")

if(LIBRAFT_TEST_LONG)
  add_manual_program(cpp-asio "${guides}/asio.cpp" "${counts_runs}")
  set_tests_properties(cpp-asio PROPERTIES LABELS long)

  add_test_program(cpp-memory long programs/memory.cpp)
  target_compile_options(cpp-memory PRIVATE -O2)

  add_test_program(cpp-rocksdb-faults long programs/rocksdb_faults.cpp)
  target_link_libraries(cpp-rocksdb-faults PRIVATE rocksdb)

  # The second run restores the state of the first. The third refuses a bad cluster key.
  add_executable(cpp-rocksdb "${PROJECT_SOURCE_DIR}/examples/cpp/snapshots_in_rocksdb.cpp")
  target_link_libraries(cpp-rocksdb PRIVATE ${library} rocksdb)
  add_test_in_folder(cpp-rocksdb long sh -c
    [["$0" data one && "$0" data two && ! LIBRAFT_CLUSTER_KEY=wrong "$0" data three && echo ok]]
    $<TARGET_FILE:cpp-rocksdb>)
  set_tests_properties(cpp-rocksdb PROPERTIES PASS_REGULAR_EXPRESSION
    "restoring 4 bytes from RocksDB.*the words are one two.*cluster.key.*\nok\n")
endif()
