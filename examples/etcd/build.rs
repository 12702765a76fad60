//! Generates the gRPC services. The messages are in `src/proto.rs`, so no `protoc` is needed.

use tonic_build::manual::{Builder, Method, Service};

#[derive(Clone, Copy, PartialEq)]
enum Streams {
    Neither,
    Responses,
    Both,
}

/// The Rust name, the name on the wire, the stems of the request and the response, and the streams.
type Call = (&'static str, &'static str, &'static str, &'static str, Streams);

fn main() {
    use Streams::{Both, Neither, Responses};
    let unary = |name, route| (name, route, route, route, Neither);
    let kv = [
        unary("range", "Range"),
        ("range_stream", "RangeStream", "Range", "RangeStream", Responses),
        unary("put", "Put"),
        unary("delete_range", "DeleteRange"),
        unary("txn", "Txn"),
        ("compact", "Compact", "Compaction", "Compaction", Neither),
    ];
    let lease = [
        unary("grant", "LeaseGrant"),
        unary("revoke", "LeaseRevoke"),
        ("keep_alive", "LeaseKeepAlive", "LeaseKeepAlive", "LeaseKeepAlive", Both),
        unary("time_to_live", "LeaseTimeToLive"),
        unary("leases", "LeaseLeases"),
    ];
    let maintenance =
        [unary("status", "Status"), unary("alarm", "Alarm"), unary("defragment", "Defragment")];
    Builder::new().build_client(false).compile(&[
        service("KV", &kv),
        service("Watch", &[("watch", "Watch", "Watch", "Watch", Both)]),
        service("Lease", &lease),
        service("Cluster", &[unary("member_list", "MemberList")]),
        service("Maintenance", &maintenance),
    ]);
    println!("cargo::rerun-if-changed=build.rs");
}

fn service(name: &str, calls: &[Call]) -> Service {
    let mut service = Service::builder().package("etcdserverpb").name(name);
    for &(name, route, request, response, streams) in calls {
        let mut method = Method::builder()
            .name(name)
            .route_name(route)
            .input_type(format!("crate::proto::{request}Request"))
            .output_type(format!("crate::proto::{response}Response"))
            .codec_path("tonic_prost::ProstCodec");
        if streams != Streams::Neither {
            method = method.server_streaming();
        }
        if streams == Streams::Both {
            method = method.client_streaming();
        }
        service = service.method(method.build());
    }
    service.build()
}
