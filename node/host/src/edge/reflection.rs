//! gRPC's server reflection, behind the login of the other services.

use super::login::Users;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::codegen::{BoxFuture, Service};
use tonic::server::NamedService;
use tonic::transport::server::Router;
use tonic_reflection::server::Builder;
use tower::ServiceExt;

/// A request has only the name of a file or a symbol.
const REQUEST_BYTES_MAX: usize = 4096;

/// Adds both versions of the protocol, because clients differ.
pub(super) fn add(router: Router, users: Users) -> Router {
    let builder = || {
        Builder::configure()
            .register_encoded_file_descriptor_set(plait_proto::DESCRIPTORS)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
    };
    let current = builder().build_v1().expect("the descriptors are generated");
    let earlier = builder().build_v1alpha().expect("the descriptors are generated");

    let users = Arc::new(users);
    router
        .add_service(WithLogin {
            inner: current.max_decoding_message_size(REQUEST_BYTES_MAX),
            users: users.clone(),
        })
        .add_service(WithLogin { inner: earlier.max_decoding_message_size(REQUEST_BYTES_MAX), users })
}

/// tonic's interceptors can't wait, and a login may have to.
#[derive(Clone)]
struct WithLogin<S> {
    inner: S,
    users: Arc<Users>,
}

impl<S: NamedService> NamedService for WithLogin<S> {
    const NAME: &str = S::NAME;
}

impl<S> Service<Request<Body>> for WithLogin<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Future: Send> + Clone + Send + 'static,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = BoxFuture<S::Response, S::Error>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let WithLogin { inner, users } = self.clone();
        let (head, body) = request.into_parts();
        let login = tonic::Request::from_http(Request::from_parts(head.clone(), ()));

        Box::pin(async move {
            match users.admit(&login).await {
                Ok(()) => inner.oneshot(Request::from_parts(head, body)).await,
                Err(refusal) => Ok(refusal.into_http()),
            }
        })
    }
}
