package devservices

import "testing"

// KubernetesTools returns the folder with helm, kubectl, etcd, the Kubernetes servers and docker-compose. They are
// fetched into a cache the first time.
func KubernetesTools(t testing.TB) string {
	t.Helper()
	return fetch(t, "Helm, Kubernetes and Compose", "kubernetes.sh")
}
