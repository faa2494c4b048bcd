//! An HTTPS client that trusts what the system trusts.

use hyper::body::Body;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::TokioExecutor,
};
use std::{error::Error, io, iter};
use tokio_rustls::rustls::crypto::aws_lc_rs;

/// It blocks, since it reads the system's root certificates.
pub(super) fn client<B>() -> io::Result<Client<HttpsConnector<HttpConnector>, B>>
where
    B: Body<Data: Send> + Send,
{
    let connector = HttpsConnectorBuilder::new()
        .with_provider_and_platform_verifier(aws_lc_rs::default_provider())?
        .https_only()
        .enable_http1()
        .build();
    Ok(Client::builder(TokioExecutor::new()).build(connector))
}

/// The error of a request says little without its sources.
pub(super) fn causes(error: &dyn Error) -> String {
    let causes = iter::successors(Some(error), |it| (*it).source());
    Vec::from_iter(causes.map(ToString::to_string)).join(": ")
}
