# The tests of the C interface, and what those of C++ share with them. Labels:
#   c, cpp     the tests of each interface
#   threads    those C tests that also run under ThreadSanitizer
#   process    forks and crashes, which valgrind would report
#   manual     the programs of the manuals
#   frozen     C tests that are compiled with the headers of version 1.0
#   checks     that the tests cover the interface, and that a sanitizer finds an injected defect
#   long       memory use, and RocksDB

option(LIBRAFT_TEST_CPP "Test the C++ headers; needs doctest")
option(LIBRAFT_TEST_TWO_LIBRARIES "Test beside the unrelated library of Debian's libraft-dev")
option(LIBRAFT_TEST_LONG "Add the tests with the label long; needs RocksDB")
set(LIBRAFT_TEST_SANITIZER "" CACHE STRING "address or thread")

set(CMAKE_C_EXTENSIONS OFF)
# Otherwise compilers hide the warnings in our headers.
set(CMAKE_NO_SYSTEM_FROM_IMPORTED ON)
add_compile_options(-Wall -Wextra -pedantic -Werror -pthread)
link_libraries(-pthread ${CMAKE_DL_LIBS})

# Each test has a folder of its own in `data`. To keep it for debugging, pass ctest `-FC data`.
set(data "${CMAKE_CURRENT_BINARY_DIR}/data")
foreach(name empty-data-before empty-data-after)
  add_test(NAME ${name} COMMAND sh -c "chmod -R u+rwx data && rm -rf data/*/*")
endforeach()
set_tests_properties(empty-data-before PROPERTIES FIXTURES_SETUP data)
set_tests_properties(empty-data-after PROPERTIES FIXTURES_CLEANUP data)

# add_test_in_folder(<name> <label> <command>...)
function(add_test_in_folder name label)
  file(MAKE_DIRECTORY "${data}/${name}")
  add_test(NAME ${name} COMMAND ${ARGN} WORKING_DIRECTORY "${data}/${name}")
  set_tests_properties(${name} PROPERTIES LABELS ${label} FIXTURES_REQUIRED data
    ENVIRONMENT "${sanitizer_options}")
endfunction()

# add_test_program(<name> <label> <source>...)
function(add_test_program name label)
  add_executable(${name} ${ARGN})
  target_link_libraries(${name} PRIVATE ${library})
  add_test_in_folder(${name} ${label} ${name})
endfunction()

# Runs a program twice in one folder. `output` matches what both runs print.
function(add_manual_program name source output)
  add_executable(${name} "${source}")
  set_target_properties(${name} PROPERTIES C_STANDARD 99)
  target_link_libraries(${name} PRIVATE ${library})
  add_test_in_folder(${name} manual sh -c [["$0" && "$0" && echo ok]] $<TARGET_FILE:${name}>)
  set_tests_properties(${name} PROPERTIES PASS_REGULAR_EXPRESSION "${output}\nok\n")
endfunction()

# Cuts the program `source` out of a manual, with a script for sed.
function(extract_program source manual script)
  add_custom_command(OUTPUT ${source} DEPENDS "${PROJECT_SOURCE_DIR}/${manual}"
    COMMAND sed -n "${script}" "${PROJECT_SOURCE_DIR}/${manual}" > ${source} VERBATIM)
endfunction()
set(hello "${PROJECT_SOURCE_DIR}/examples/hello")
set(counts_runs "the counter is 1\nthe counter is 2")

set(library libraft::libraft)
if(LIBRAFT_TEST_CPP)
  add_subdirectory("${PROJECT_SOURCE_DIR}/bindings/cpp/tests" cpp)
endif()
add_compile_options(-g)

if(LIBRAFT_TEST_SANITIZER STREQUAL address)
  # The Rust code is instrumented too, and needs the sanitizer run-time of its own compiler.
  execute_process(COMMAND rustc --print host-tuple --print target-libdir
    OUTPUT_VARIABLE rust COMMAND_ERROR_IS_FATAL ANY)
  string(REPLACE "\n" ";" rust "${rust}")
  list(POP_FRONT rust host rust_libraries)
  file(GLOB runtime "${rust_libraries}/librustc*_rt.asan.a")
  set(instrumented "${LIBRAFT_CARGO_TARGET_DIR}/asan/${host}/debug/libraft.so")
  set(loaded "${CMAKE_CURRENT_BINARY_DIR}/libraft.so.1")
  add_custom_target(asan_cargo
    COMMAND "${CMAKE_COMMAND}" -E env RUSTC_BOOTSTRAP=1 RUSTFLAGS=-Zsanitizer=address
      "${LIBRAFT_CARGO}" build --locked -p libraft-ffi --features injected-faults
      --target ${host} --target-dir "${LIBRAFT_CARGO_TARGET_DIR}/asan"
    COMMAND "${CMAKE_COMMAND}" -E copy_if_different "${instrumented}" "${loaded}"
    BYPRODUCTS "${loaded}" WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}"
    JOB_SERVER_AWARE TRUE USES_TERMINAL VERBATIM)
  set(library asan_library)
  add_library(asan_library SHARED IMPORTED)
  set_target_properties(asan_library PROPERTIES
    IMPORTED_LOCATION "${loaded}" IMPORTED_SONAME libraft.so.1)
  add_dependencies(asan_library asan_cargo)
  target_include_directories(asan_library INTERFACE "${PROJECT_SOURCE_DIR}/include")
  target_compile_options(asan_library INTERFACE -fsanitize=address)
  target_link_libraries(asan_library INTERFACE
    -rdynamic -Wl,--whole-archive "${runtime}" -Wl,--no-whole-archive m rt)
  # sled's threads outlive main, and still hold memory.
  set(sanitizer_options ASAN_OPTIONS=detect_leaks=0)
  add_test_program(c-defects c injected/defects.c)
  add_test_program(asan-finds-use-after-free checks injected/use_after_free.c)
  set_tests_properties(asan-finds-use-after-free PROPERTIES
    PASS_REGULAR_EXPRESSION "AddressSanitizer: heap-use-after-free.*libraft_group_propose")
elseif(LIBRAFT_TEST_SANITIZER STREQUAL thread)
  # As a user would do it: the library is not instrumented, and has its installed suppressions.
  add_compile_options(-fsanitize=thread)
  add_link_options(-fsanitize=thread)
  set(sanitizer_options
    "TSAN_OPTIONS=suppressions='${PROJECT_SOURCE_DIR}/ffi/package/libraft.tsan.supp'")
  add_test_program(tsan-finds-race checks injected/race.c)
  set_tests_properties(tsan-finds-race PROPERTIES PASS_REGULAR_EXPRESSION "data race [^\n]*race.c")
elseif(LIBRAFT_TEST_SANITIZER)
  message(FATAL_ERROR "LIBRAFT_TEST_SANITIZER is address or thread")
endif()
include_directories(.)

file(GLOB sources CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" *.c)
list(REMOVE_ITEM sources two_libraries.c)
foreach(source IN LISTS sources)
  cmake_path(GET source STEM name)
  add_test_program(c-${name} c ${source})
  list(APPEND programs c-${name})
endforeach()
set_tests_properties(c-signals PROPERTIES LABELS process)
foreach(name calls queue event_loop events machine evaluation close records storage file_system store)
  set_property(TEST c-${name} APPEND PROPERTY LABELS threads)
endforeach()

if(LIBRAFT_TEST_TWO_LIBRARIES AND NOT LIBRAFT_TEST_SANITIZER)
  find_library(LIBRAFT_OF_DEBIAN libraft.so.2 REQUIRED)
  add_executable(c-two_libraries two_libraries.c)
  # Debian's library comes first, which is the harder order.
  target_link_libraries(c-two_libraries PRIVATE "${LIBRAFT_OF_DEBIAN}" ${library})
  add_test_in_folder(c-two_libraries c c-two_libraries)
endif()

if(LIBRAFT_TEST_SANITIZER)
  return()
endif()

add_test_program(c-forks process programs/forks.c)
extract_program(header.c include/libraft.h [[/A COMPLETE PROGRAM/,/ LINKING$/s|^//   ||p]])
add_manual_program(c-header header.c "the sum is 5\n.*the sum is 10")
add_manual_program(c-hello "${hello}/hello.c" "${counts_runs}")
add_manual_program(c-hello-store "${hello}/store.c" "${counts_runs}")

# The include guards of the frozen headers hide the current ones. A test of a later function belongs
# under `#if LIBRAFT_VERSION_NUMBER`.
set(frozen "${PROJECT_SOURCE_DIR}/tests/frozen/1.0.0-rc.2")
foreach(name calls client events machine queue records snapshot storage store)
  add_test_program(c-frozen-${name} frozen ${name}.c)
  target_compile_options(c-frozen-${name} PRIVATE -include "${frozen}/libraft_store.h")
  target_compile_definitions(c-frozen-${name} PRIVATE _GNU_SOURCE)
endforeach()

# This prints what is missing.
add_test(NAME every-function-is-called COMMAND sh -ec [[
  nm -Dj --defined-only "$0" >exported
  nm -uj "$@" >called
  ! grep -vxFf called exported]] $<TARGET_FILE:libraft::libraft> ${programs})
add_test(NAME every-function-checks-its-handles
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/handles.py" $<TARGET_FILE:libraft::libraft>)
set_tests_properties(every-function-is-called every-function-checks-its-handles
  PROPERTIES LABELS checks)

if(LIBRAFT_TEST_LONG)
  add_test_program(c-memory long programs/memory.c)
  target_compile_options(c-memory PRIVATE -O2)
endif()
