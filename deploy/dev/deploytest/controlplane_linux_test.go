package deploytest

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	apiServer = "https://127.0.0.1:6443"
	podNet    = "192.0.2."
	gateway   = podNet + "1"
	domain    = ".iot.svc.cluster.local"
	public    = "iot.example.test" // of a Service of the type LoadBalancer
)

// kubernetes is a real control plane with the namespace iot, and one node that this test plays.
type kubernetes struct {
	*sandbox
	token     string
	client    *http.Client
	addresses atomic.Int32
	pending   atomic.Value // the name of a pod that is not started, as if its host were down
	ready     sync.Map     // *pod by name
}

type object struct {
	Metadata struct {
		Name, UID, DeletionTimestamp string
		Labels                       map[string]string
	}
	Spec  json.RawMessage
	Data  map[string]string
	Items []object
}

type fields = map[string]any

func unverified() *http.Transport {
	return &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
}

func startKubernetes(s *sandbox) *kubernetes {
	k := &kubernetes{sandbox: s, token: rand.Text(), client: &http.Client{Transport: unverified(), Timeout: time.Minute}}
	ip("link add pods address 02:00:00:00:00:01 type bridge", "addr add "+gateway+"/24 dev pods", "link set pods up")
	s.t.Setenv("HOME", s.scratch())
	s.t.Setenv("KUBECONFIG", s.write("kubeconfig", `
current-context: test
contexts: [{name: test, context: {cluster: test, user: test, namespace: iot}}]
clusters: [{name: test, cluster: {server: "`+apiServer+`", insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: "`+k.token+`"}}]`))
	s.write("users.csv", k.token+",test,1,system:masters\n")
	run(s.t, s.image+"/usr/bin/signalbox", "cert", "ca", "--dir", s.dir+"/accounts")
	k.supervise("etcd", "--unsafe-no-fsync", "--listen-client-urls=http://127.0.0.1:2379",
		"--advertise-client-urls=http://127.0.0.1:2379", "--listen-peer-urls=http://127.0.0.1:2380")
	k.supervise("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1",
		"--advertise-address="+gateway, "--cert-dir=api", "--token-auth-file=users.csv",
		"--service-cluster-ip-range=203.0.113.0/24", "--service-account-issuer=test",
		"--service-account-key-file=accounts/ca.pem", "--service-account-signing-key-file=accounts/ca.key")
	await(s.t, "ok", func() (string, error) { return try("kubectl", "get", "--raw=/readyz") })
	k.supervise("kube-controller-manager", "--kubeconfig=kubeconfig", "--secure-port=0", "--leader-elect=false",
		"--controllers=statefulset,job,serviceaccount,garbagecollector,pvc-protection")
	run(s.t, "kubectl", "create", "namespace", "iot")
	run(s.t, "kubectl", "label", "namespace", "iot", "pod-security.kubernetes.io/enforce=restricted")
	go k.forEachNew("pods", k.runPod)
	go k.forEachNew("services", k.serveService)
	return k
}

func ip(commands ...string) {
	for _, c := range commands {
		must(try(strings.Fields("ip " + c)...))
	}
}

// supervise restarts a server, because those of Kubernetes exit when a saturated machine makes their start time out.
func (k *kubernetes) supervise(program string, args ...string) {
	go func() {
		for ; ; time.Sleep(time.Second) {
			cmd := exec.Command(program, args...)
			cmd.Dir = k.dir
			_ = k.start(program, cmd).Wait()
		}
	}()
}

// call repeats a request until the API server decides on it. It returns false if the object is gone or replaced.
func (k *kubernetes) call(method, path string, body fields) (o object, ok bool) {
	for ; ; time.Sleep(pollEvery) {
		text := bytes.NewReader(must(json.Marshal(body)))
		req := must(http.NewRequest(method, apiServer+"/api/v1/namespaces/iot/"+path, text))
		req.Header.Set("Authorization", "Bearer "+k.token)
		if method == http.MethodPatch {
			req.Header.Set("Content-Type", "application/merge-patch+json")
		}
		res, err := k.client.Do(req)
		if err != nil {
			continue
		}
		answer, err := io.ReadAll(res.Body)
		res.Body.Close()
		switch code := res.StatusCode; {
		case err != nil, code >= 500, code == http.StatusTooManyRequests:
		case code < 300:
			check(json.Unmarshal(answer, &o))
			return o, true
		case code == http.StatusNotFound, code == http.StatusConflict, bytes.Contains(answer, []byte("metadata.uid")):
			return o, false
		default:
			panic(fmt.Sprintf("%s %s: %s", method, path, answer))
		}
	}
}

// get waits until an object exists.
func (k *kubernetes) get(path string) object {
	for ; ; time.Sleep(pollEvery) {
		if o, ok := k.call(http.MethodGet, path, nil); ok && o.Metadata.DeletionTimestamp == "" {
			return o
		}
	}
}

func (k *kubernetes) forEachNew(kind string, handle func(object)) {
	for seen := map[string]bool{}; ; time.Sleep(pollEvery) {
		for _, o := range k.get(kind).Items {
			if !seen[o.Metadata.UID] {
				seen[o.Metadata.UID] = true
				go handle(o)
			}
		}
	}
}

type serviceSpec struct {
	Type, ClusterIP          string
	Selector                 map[string]string
	Ports                    []struct{ Port, TargetPort int }
	PublishNotReadyAddresses bool
}

func serviceOf(o object) (s serviceSpec) {
	check(json.Unmarshal(o.Spec, &s))
	return s
}

func (s serviceSpec) selects(p *pod) bool {
	for key, value := range s.Selector {
		if p.Metadata.Labels[key] != value {
			return false
		}
	}
	return true
}

// serveService passes the connections to a Service on to its ready pods, in turn.
func (k *kubernetes) serveService(o object) {
	s := serviceOf(o)
	if s.ClusterIP == "None" {
		return
	}
	ip("addr add " + s.ClusterIP + "/32 dev lo")
	k.resolve(o.Metadata.Name+domain, s.ClusterIP)
	if s.Type == "LoadBalancer" {
		k.resolve(public, s.ClusterIP)
		k.call(http.MethodPatch, "services/"+o.Metadata.Name+"/status",
			fields{"status": fields{"loadBalancer": fields{"ingress": []fields{{"hostname": public}}}}})
	}
	l := must(net.Listen("tcp", net.JoinHostPort(s.ClusterIP, strconv.Itoa(s.Ports[0].Port))))
	for turn := 0; ; turn++ {
		client := must(l.Accept())
		var backends []string
		for _, v := range k.ready.Range {
			if p := v.(*pod); s.selects(p) {
				backends = append(backends, net.JoinHostPort(p.address, strconv.Itoa(s.Ports[0].TargetPort)))
			}
		}
		if len(backends) == 0 {
			client.Close()
			continue
		}
		go forward(client, backends[turn%len(backends)])
	}
}

func forward(client net.Conn, to string) {
	defer client.Close()
	server, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(client, server)
}
