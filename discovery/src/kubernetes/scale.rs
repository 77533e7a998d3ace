//! Whether a pod of a `StatefulSet` is stopped because the set shrinks.

use k8s_openapi::api::apps::v1::StatefulSet;
use kube::Api;
use peer_ring_core::id::NodeName;
use tokio::time::timeout;

use super::Settings;
use super::watch::client;

/// Whether the set of `pod` goes on without it. It is not so if the API server does not say, or the pod is of no set.
pub(super) async fn is_scaled_away(settings: Settings, pod: NodeName) -> bool {
    let Some((set, ordinal)) = set_of(pod.as_str()) else { return false };
    let replicas = async {
        let client = client(&settings, &settings.namespace().ok()?).ok()?;
        let scale = Api::<StatefulSet>::default_namespaced(client).get_scale(set).await;
        scale
            .inspect_err(|error| tracing::debug!("cannot read the scale of {set}: {error}"))
            .ok()?
            .spec?
            .replicas
    };
    let replicas = timeout(settings.timeout(), replicas).await.ok().flatten();
    replicas.is_some_and(|replicas| (1..=ordinal).contains(&replicas))
}

/// The set that a pod's name begins with, and the pod's ordinal.
fn set_of(pod: &str) -> Option<(&str, i32)> {
    let (set, ordinal) = pod.rsplit_once('-')?;
    Some((set, ordinal.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_name_that_ends_with_a_number_is_of_a_set() {
        let found = ["peer-ring-12", "shop-7d9c-x2x5z", "7"].map(set_of);
        assert_eq!(found, [Some(("peer-ring", 12)), None, None]);
    }
}
