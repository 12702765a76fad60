//! `raftctl`: the command line tool of libraft.

fn main() -> std::process::ExitCode {
    raftctl::main(std::env::args_os())
}
