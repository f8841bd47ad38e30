//! `tidecache-node`: the native server. Parses, builds, runs; the rest is `tidecache::node`.

use std::process::ExitCode;

use tidecache::node::{self, CliAction};

fn main() -> ExitCode {
    let action = match node::parse(std::env::args_os().skip(1)) {
        Ok(action) => action,
        Err(error) => {
            eprintln!("tidecache-node: {error}");
            return ExitCode::from(2);
        }
    };
    let result = match action {
        CliAction::Help => {
            print!("{}", node::help());
            Ok(())
        }
        CliAction::Version => {
            println!("tidecache-node {}", env!("CARGO_PKG_VERSION"));
            Ok(())
        }
        CliAction::Check(config) => node::check(&config).map(|()| {
            for warning in node::warnings(&config) {
                eprintln!("tidecache-node: warning: {warning}");
            }
            let threads = config.threads;
            println!("tidecache-node: the configuration is right; threads: {threads}");
        }),
        CliAction::Serve(config) => node::run(*config),
    };
    if let Err(error) = result {
        eprintln!("tidecache-node: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}
