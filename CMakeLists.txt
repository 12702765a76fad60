# Builds libraft with cargo, for FetchContent and add_subdirectory. As find_package(libraft) does,
# it gives the targets libraft::libraft, the shared library, and libraft::libraft_static.
cmake_minimum_required(VERSION 4.4)
if(CMAKE_CURRENT_SOURCE_DIR STREQUAL CMAKE_CURRENT_BINARY_DIR)
  message(FATAL_ERROR "This would overwrite libraft's Makefile. Use: cmake -B target/build")
endif()
project(libraft C)

find_program(LIBRAFT_CARGO cargo PATHS "$ENV{HOME}/.cargo/bin" NO_CMAKE_FIND_ROOT_PATH REQUIRED)
set(LIBRAFT_CARGO_PROFILE release CACHE STRING "release, or dev: quick to build, slow to run")
set(LIBRAFT_CARGO_TARGET "" CACHE STRING "The Rust target triple, if it is not cargo's own")
set(LIBRAFT_CARGO_TARGET_DIR "${PROJECT_BINARY_DIR}/cargo" CACHE PATH "Where cargo builds")

set(cargo_flags --profile ${LIBRAFT_CARGO_PROFILE} --target-dir "${LIBRAFT_CARGO_TARGET_DIR}")
if(LIBRAFT_CARGO_TARGET)
  list(APPEND cargo_flags --target ${LIBRAFT_CARGO_TARGET})
elseif(CMAKE_CROSSCOMPILING)
  message(FATAL_ERROR "To cross-compile libraft, set LIBRAFT_CARGO_TARGET to a Rust target triple")
endif()
string(REGEX REPLACE "^dev$" debug profile_folder ${LIBRAFT_CARGO_PROFILE})
cmake_path(SET built NORMALIZE "${LIBRAFT_CARGO_TARGET_DIR}/${LIBRAFT_CARGO_TARGET}/${profile_folder}")

# The same names and system libraries as in ffi/package/pack.
set(import_library "")
if(MSVC)
  message(FATAL_ERROR "On Windows, libraft needs MinGW and the Rust target x86_64-pc-windows-gnu")
elseif(WIN32)
  set(shared raft.dll)
  set(soname raft.dll)
  set(import_library "${built}/libraft.dll.a")
  set(system_libraries ws2_32 bcrypt advapi32 userenv dbghelp ntdll kernel32)
elseif(APPLE)
  set(shared libraft.dylib)
  set(soname @rpath/libraft.1.dylib)
  set(system_libraries -liconv "-framework CoreFoundation")
else()
  set(shared libraft.so)
  set(soname libraft.so.1)
  set(system_libraries -lpthread -ldl -lm -lrt -lutil)
endif()

# It always runs, because only cargo knows what is out of date. Programs load the shared library by
# its SONAME, which is not the name that cargo gives the file.
cmake_path(GET soname FILENAME loaded)
set(loaded "${PROJECT_BINARY_DIR}/${loaded}")
set(static "${PROJECT_BINARY_DIR}/libraft.a")
cmake_path(REPLACE_FILENAME LIBRAFT_CARGO rustc OUTPUT_VARIABLE rustc)
set(copy_static env "RUSTC=${rustc}" sh ffi/package/rename-zstd)
if(NOT CMAKE_HOST_UNIX)
  set(copy_static copy_if_different)
endif()
add_custom_target(libraft_cargo ALL
  COMMAND "${LIBRAFT_CARGO}" build --locked -p libraft-ffi ${cargo_flags}
  COMMAND "${CMAKE_COMMAND}" -E copy_if_different "${built}/${shared}" "${loaded}"
  COMMAND "${CMAKE_COMMAND}" -E ${copy_static} "${built}/libraft.a" "${static}"
  BYPRODUCTS "${loaded}" "${static}" ${import_library}
  WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}"
  JOB_SERVER_AWARE TRUE USES_TERMINAL VERBATIM)

add_library(libraft::libraft SHARED IMPORTED GLOBAL)
set_target_properties(libraft::libraft PROPERTIES
  IMPORTED_LOCATION "${loaded}" IMPORTED_SONAME ${soname} IMPORTED_IMPLIB "${import_library}")
add_library(libraft::libraft_static STATIC IMPORTED GLOBAL)
set_target_properties(libraft::libraft_static PROPERTIES
  IMPORTED_LOCATION "${static}" INTERFACE_LINK_LIBRARIES "${system_libraries}")
foreach(library libraft::libraft libraft::libraft_static)
  target_include_directories(${library} INTERFACE "${PROJECT_SOURCE_DIR}/include")
  add_dependencies(${library} libraft_cargo)
endforeach()

# The tests use Linux's own interfaces. CMakePresets.json has their variants.
if(PROJECT_IS_TOP_LEVEL AND CMAKE_SYSTEM_NAME STREQUAL Linux)
  set(MEMORYCHECK_SUPPRESSIONS_FILE "${PROJECT_SOURCE_DIR}/ffi/tests/valgrind.supp")
  set(MEMORYCHECK_COMMAND_OPTIONS "--quiet --error-exitcode=99 --leak-check=full --num-callers=30 \
--errors-for-leak-kinds=definite --show-leak-kinds=definite --fair-sched=yes")
  include(CTest)
  if(BUILD_TESTING)
    add_subdirectory(ffi/tests tests)
  endif()
endif()
