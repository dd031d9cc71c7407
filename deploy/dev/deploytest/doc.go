// Package deploytest tests the Dockerfile, the Helm chart and the Compose file without a container engine.
//
// Helm, the API server, the controller manager and Compose's parser are real. The tests play the kubelet, kube-proxy
// and Docker: they run each container's own command, mounts and probes in Linux namespaces, and fail on a field that
// they do not know. Each scenario has a network without a route out, and its processes end with it.
package deploytest
