package deploytest

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
)

const chart = repository + "/deploy/helm/signalbox"

// The short log makes an empty node start from a snapshot and copy the rest, as in a cluster that is an hour old.
const values = `
replicas: 1
agents: {addresses: ["` + public + `:7401"]}
ingress: {host: ui.example.test}
receivers: {secretName: sb-tokens}
config: {heartbeat: 2s, tick_every: 200ms, snapshot_entries: 32, snapshot_every: 1s, trailing_entries: 128}
extraVolumes: [{name: backups, persistentVolumeClaim: {claimName: backups}}]
extraVolumeMounts: [{name: backups, mountPath: /backups}]
pipeline:
  items: [{key: m, path: m.sql}, {key: copy, path: tables/copy.sql}, {key: extra, path: tables/extra.sql},
    {key: receivers, path: receivers.yaml}]
  files:
    receivers: "receivers: [{name: hook, url: 'file:hook', match: [alertname=None]}]"
    m: CREATE STREAM m (time TIMESTAMP, n BIGINT);
    copy: CREATE STREAMING TABLE copy AS SELECT time, n FROM STREAM m;
    extra: CREATE STREAMING TABLE extra AS SELECT time FROM STREAM m;
`

const platformValues = `
tokens: {extra: [{name: north, role: "scope:depot=north"}]}
service: {annotations: {traefik.ingress.kubernetes.io/service.serverstransport: iot-sb@kubernetescrd}}
agents: {service: {type: NodePort, nodePort: 30741}}
podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}
topologySpreadConstraints: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: DoNotSchedule}]
env: [{name: TZ, value: Europe/Helsinki}]
`

const agentConfig = `
data_dir: /var/lib/signalbox
linger: 200ms
heartbeat: 1s
max_backoff: 2s
mqtt: {brokers: []}
sources: [{listen: "http://127.0.0.1:8086"}]
`

var nodes = []string{"sb-2", "sb-1", "sb-0"}

// release is the chart, installed under the name sb, with an agent outside the cluster.
type release struct {
	*kubernetes
	sent atomic.Int64 // readings that the agent has acknowledged; they are numbered from 0
}

func testChart(s *sandbox) {
	t, r := s.t, &release{kubernetes: startKubernetes(s)}
	s.step("validate")
	r.validate()

	releasedVersion, _ := lastRelease()
	s.step("install one node of " + releasedVersion)
	oldCA, newCA := r.newCA(), r.newCA()
	r.useCA(oldCA)
	run(t, "kubectl", "create", "secret", "generic", "sb-tokens", "--from-literal=admin="+rand.Text()+rand.Text(),
		"--from-literal=hook=http://127.0.0.1:8099/")
	r.call(http.MethodPost, "persistentvolumeclaims", fields{"metadata": fields{"name": "backups"}, "spec": fields{
		"accessModes": []string{"ReadWriteMany"}, "resources": fields{"requests": fields{"storage": "1Gi"}}}})
	r.installReleased()
	level := regexp.MustCompile(`feature-level: "(\d+)"`).FindSubmatch(must(os.ReadFile(chart + "/Chart.yaml")))[1]
	newest := regexp.MustCompile(`\bNewestLevel += ` + string(level) + `\b`)
	if !newest.Match(must(os.ReadFile(repository + "/internal/feature/feature.go"))) {
		t.Fatal("Chart.yaml does not have the newest feature level")
	}
	r.startAgent()
	r.hasAll("sb-0")
	await(t, "checked", r.exec("sb-0", "backup", "/backups"))

	r.refuseMistakes(oldCA, newCA)
	r.upgradeAndRollBack()

	s.step("upgrade, scale to three, and announce a new CA")
	r.upgrade("--set=replicas=3,image.tag=,pipeline.files.extra=", "--set-file=ca.alsoTrust="+newCA+"/ca.pem")
	r.hasAll(nodes...)
	await(t, "true", r.exec("sb-0", "query", "SELECT count(*) > 0 FROM extra")) // not pruned
	await(t, "); ", r.exec("sb-0", "query", "--format=csv", "SELECT trusted_cas FROM agents$status"))
	expect(t, r.tryUpgrade("--set=replicas=1"), "fewer replicas than members")

	r.refuseQuorumLoss()

	s.step("raise the feature level, prune, and switch to the new CA")
	r.useCA(newCA)
	r.upgrade("--set=image.tag=next,pipeline.prune=true,restoreFrom=/backups,featureLevel="+string(level),
		"--set-file=ca.alsoTrust="+oldCA+"/ca.pem")
	r.hasAll(nodes...)
	_, err := r.exec("sb-0", "query", "SELECT * FROM extra")()
	expect(t, err, "TABLE_OR_VIEW_NOT_FOUND")
	expect(t, r.tryUpgrade("--set=pipeline.files.extra=DROP TABLE copy;,pipeline.files.copy="), "sb-apply")

	s.step("enlarge the claim template")
	pods := r.podIDs()
	run(t, "kubectl", "delete", "statefulset", "sb", "--cascade=orphan")
	r.upgrade("--set=persistence.size=200Gi")
	expect(t, r.podIDs(), pods)

	s.step("replace each volume, while an old backup is configured")
	await(t, "sbx_", r.exec("sb-0", "token", "create", "newer"))
	for _, name := range nodes {
		stored := r.hasAll(name)
		r.replaceVolume(name)
		out, err := r.count(name, "m", stored)() // at once: ready means complete
		expect(t, fmt.Sprint(out, err), fmt.Sprintf("<%d>", stored))
	}
	r.hasAll(nodes...)
	expect(t, run(t, "kubectl", "get", "pvc", "data-sb-0", "--output=yaml"), "200Gi")
	await(t, "newer", r.exec("sb-0", "token", "list"))

	s.step("lose everything, and restore onto three nodes that trust only the new CA")
	await(t, "checked", r.exec("sb-0", "backup", "/backups"))
	run(t, "kubectl", "delete", "statefulset", "sb", "--cascade=foreground")
	run(t, "kubectl", "delete", "pvc", "--selector=app.kubernetes.io/instance=sb", "--timeout="+patience.String())
	r.upgrade("--set=ca.alsoTrust=")
	await(t, "newer", r.exec("sb-1", "token", "list"))
	await(t, "false", r.exec("sb-0", "query", "SELECT trusted_cas LIKE '%;%' FROM agents$status"))
	s.step(fmt.Sprint("every node has all ", r.hasAll(nodes...), " readings"))
}

// validate checks that the API server takes the manifests, and that it and the schema would refuse wrong ones.
func (r *release) validate() {
	run(r.t, "helm", "lint", "--strict", chart, "--set=podMonitor.enabled=true")
	for set, why := range map[string]string{"replicas=2": "schema", "prune=true": "schema", "config.peers=x": "remove"} {
		_, err := try("helm", "template", "sb", chart, "--set="+set)
		expect(r.t, err, why)
	}
	manifests := run(r.t, "helm", "template", "sb", chart, "--set=pipeline.configMap=p")
	submit := func(right, wrong string) error {
		path := r.write("manifests.yaml", strings.ReplaceAll(manifests, right, wrong))
		_, err := try("kubectl", "create", "--dry-run=server", "--warnings-as-errors", "-f", path)
		return err
	}
	await(r.t, "", func() (string, error) { return "", submit("", "") })
	expect(r.t, submit("livenessProbe", "aliveProbe"), "unknown field")
	expect(r.t, submit("Escalation: false", "Escalation: true"), "PodSecurity")

	manifests = run(r.t, "helm", "template", "sb", chart, "--values", r.write("platform.yaml", platformValues))
	check(submit("", ""))
	for _, part := range []string{"scope:depot=north", "iot-sb@kubernetescrd", "nodePort: 30741", `{"labelSelector":`} {
		expect(r.t, manifests, part)
	}
	if strings.Contains(manifests, fmt.Sprint(imageUser)) {
		r.t.Error("a pod has a fixed user, which OpenShift refuses")
	}
}

func (r *release) newCA() string {
	dir := r.scratch()
	run(r.t, r.image+"/usr/bin/signalbox", "cert", "ca", "--dir", dir)
	return dir
}

func (r *release) useCA(dir string) {
	r.call(http.MethodDelete, "secrets/sb-ca", fields{})
	run(r.t, "kubectl", "create", "secret", "tls", "sb-ca", "--cert", dir+"/ca.pem", "--key", dir+"/ca.key")
}

func (r *release) tryUpgrade(args ...string) error {
	helm := []string{"helm", "upgrade", "sb", chart, "--reuse-values", "--wait", "--timeout=" + patience.String()}
	_, err := try(append(helm, args...)...)
	return err
}

func (r *release) upgrade(args ...string) {
	r.t.Helper()
	if err := r.tryUpgrade(args...); err != nil {
		r.t.Fatal(err)
	}
	run(r.t, "kubectl", "rollout", "status", "statefulset/sb", "--timeout="+patience.String())
}

// exec is kubectl exec of the CLI, in a pod that is ready.
func (r *release) exec(name string, args ...string) func() (string, error) {
	return func() (string, error) {
		v, ready := r.ready.Load(name)
		if !ready {
			return "", errors.New(name + " is not ready")
		}
		p := v.(*pod)
		command := append(append([]string{"signalbox"}, args...), "--data-dir=.")
		return output(r.command(p.container(p.spec.Containers[0]), command...))
	}
}

// count prints <N>, where N is how many of the first readings a node has in a table.
func (r *release) count(node, table string, first int64) func() (string, error) {
	const sql = "SELECT concat('<', CAST(count(DISTINCT n) AS STRING), '>') AS n FROM %s WHERE n < %d"
	return r.exec(node, "query", fmt.Sprintf(sql, table, first))
}

// hasAll waits until nodes have every reading so far and one more, in history and results. It returns their number.
func (r *release) hasAll(names ...string) int64 {
	r.t.Helper()
	want := r.sent.Load() + 1
	for _, name := range names {
		for _, table := range []string{"m", "copy"} {
			await(r.t, fmt.Sprintf("<%d>", want), r.count(name, table, want))
		}
	}
	return want
}

// replaceVolume returns when the pod is ready on an empty volume.
func (r *release) replaceVolume(name string) {
	run(r.t, "kubectl", "delete", "pvc", "data-"+name, "--wait=false")
	run(r.t, "kubectl", "delete", "pod", name, "--timeout="+patience.String())
	await(r.t, "", r.exec(name, "status"))
}

// startAgent enrolls an agent with nothing but its code, and feeds it until the test ends.
func (r *release) startAgent() {
	code := regexp.MustCompile(`[\w-]{100,}`).FindString(await(r.t, "", r.exec("sb-0", "agents", "invite", "bus1")))
	device := container{Mounts: map[string]mount{
		imageWorkDir: {Source: r.scratch()}, "/edge.yaml": {Source: r.write("edge.yaml", agentConfig)}}}
	await(r.t, "", func() (string, error) {
		return output(r.command(device, "signalbox-edge", "enroll", code, "--config=/edge.yaml"))
	})
	r.start("agent", r.command(device, "signalbox-edge", "--config=/edge.yaml"))
	go func() {
		for range time.Tick(100 * time.Millisecond) {
			line := strings.NewReader(fmt.Sprintf("m n=%di", r.sent.Load()))
			if res, err := http.Post("http://127.0.0.1:8086/write?db=x", "", line); err == nil {
				res.Body.Close()
				if res.StatusCode == http.StatusNoContent {
					r.sent.Add(1)
				}
			}
		}
	}()
}
