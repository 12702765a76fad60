// EXPERIMENTAL: anything in libraft::experimental may change or go in any release, so a program
// that uses it must be compiled for the version that it runs with.
#ifndef LIBRAFT_EXPERIMENTAL_HPP
#define LIBRAFT_EXPERIMENTAL_HPP

#include "../libraft.hpp"
#include "catalog.hpp"
#include "evaluation.hpp"
#include "extensions.hpp"
#include "file_system.hpp"
#include "stopped.hpp"

#endif
