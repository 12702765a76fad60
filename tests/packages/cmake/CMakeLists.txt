# A project that gets libraft with FetchContent, and runs the first programs in C and C++.
cmake_minimum_required(VERSION 4.4)
project(consumer C CXX)
set(CMAKE_CXX_STANDARD 23)

include(FetchContent)
FetchContent_Declare(libraft GIT_REPOSITORY "${URL}" GIT_TAG main)
FetchContent_MakeAvailable(libraft)

enable_testing()

# The second run shows that the first one's entry was stored.
function(add_first_program name source library)
  add_executable(${name} "${libraft_SOURCE_DIR}/examples/hello/${source}")
  target_link_libraries(${name} PRIVATE ${library})
  add_test(NAME ${name}
    COMMAND sh -c [[rm -rf hello-data && "$0" && "$0" && echo ok]] $<TARGET_FILE:${name}>)
  set_tests_properties(${name} PROPERTIES RESOURCE_LOCK hello-data TIMEOUT 120
    PASS_REGULAR_EXPRESSION "^the counter is 1\nthe counter is 2\nok\n")
endfunction()

add_first_program(hello-c hello.c libraft::libraft)
add_first_program(hello-c-static hello.c libraft::libraft_static)
add_first_program(hello-cpp hello.cpp libraft::libraft)
