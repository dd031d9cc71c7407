package deploytest

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

type podSpec struct {
	InitContainers, Containers         []containerSpec
	Volumes                            []volumeSpec
	Hostname, Subdomain, RestartPolicy string
	TerminationGracePeriodSeconds      int
	EnableServiceLinks                 bool
	SecurityContext                    struct {
		RunAsUser, RunAsGroup, FSGroup                    int
		RunAsNonRoot, FSGroupChangePolicy, SeccompProfile ignored
	}
	Affinity, Tolerations, SchedulerName, Priority, PreemptionPolicy            ignored
	ServiceAccount, ServiceAccountName, AutomountServiceAccountToken, DNSPolicy ignored
}

type containerSpec struct {
	Name, Image string
	Command     []string
	Env         []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef     *struct{ APIVersion, FieldPath string }
			SecretKeyRef *struct{ Name, Key string }
		}
	}
	VolumeMounts []struct {
		Name, MountPath string
		ReadOnly        bool
	}
	StartupProbe, LivenessProbe, ReadinessProbe probe
	Lifecycle                                   struct {
		PreStop struct{ Sleep struct{ Seconds int } }
	}
	SecurityContext struct{ AllowPrivilegeEscalation, ReadOnlyRootFilesystem, Capabilities ignored }

	ImagePullPolicy, Resources, Ports, TerminationMessagePath, TerminationMessagePolicy ignored
}

type volumeSpec struct {
	Name                  string
	EmptyDir              *struct{}
	PersistentVolumeClaim *struct{ ClaimName string }
	ConfigMap, Secret     *projection
}

type projection struct {
	Name, SecretName string
	Optional         ignored
	DefaultMode      os.FileMode
	Items            []struct{ Key, Path string }
}

type probe struct {
	HTTPGet struct {
		Scheme, Path string
		Port         int
	}
	TimeoutSeconds, PeriodSeconds, FailureThreshold int
	SuccessThreshold                                ignored

	passed time.Time
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

// holds probes once, and reports whether the last success is within the failure threshold.
func (p *probe) holds(address string) bool {
	client := http.Client{Transport: unverified(), Timeout: seconds(p.TimeoutSeconds)}
	defer client.CloseIdleConnections()
	res, err := client.Get(fmt.Sprintf("%s://%s:%d%s", p.HTTPGet.Scheme, address, p.HTTPGet.Port, p.HTTPGet.Path))
	if err == nil {
		res.Body.Close()
		if res.StatusCode == http.StatusOK {
			p.passed = time.Now()
		}
	}
	return time.Since(p.passed) < seconds(p.PeriodSeconds*p.FailureThreshold)
}

// pod is run by one goroutine. Its fields do not change once it is ready.
type pod struct {
	*kubernetes
	object
	spec                   podSpec
	path, address, network string
	volumes                map[string]string // directories by name
}

// runPod does the work of the scheduler and the kubelet, until the pod is deleted.
func (k *kubernetes) runPod(o object) {
	for k.pending.Load() == o.Metadata.Name {
		time.Sleep(pollEvery)
	}
	n := k.addresses.Add(1) + 1
	p := &pod{kubernetes: k, object: o, spec: strictly[podSpec](o.Spec), path: "pods/" + o.Metadata.Name,
		address: fmt.Sprint(podNet, n), network: fmt.Sprint("pod", n), volumes: map[string]string{}}
	if c := p.spec.SecurityContext; c.RunAsUser != imageUser || c.RunAsGroup != imageUser || p.spec.EnableServiceLinks {
		panic("this kubelet knows one user, and no service links")
	}
	for _, v := range p.spec.Volumes {
		p.volumes[v.Name] = p.volume(v)
	}
	k.call(http.MethodPost, p.path+"/binding",
		fields{"metadata": fields{"name": o.Metadata.Name, "uid": o.Metadata.UID}, "target": fields{"name": "node"}})
	p.connect()
	if p.spec.RestartPolicy == "Always" {
		p.serve()
	} else {
		p.runJob()
	}
	ip("link del " + p.network)
	for !p.deleted() {
		time.Sleep(pollEvery)
	}
	k.call(http.MethodDelete, p.path, fields{"gracePeriodSeconds": 0, "preconditions": fields{"uid": o.Metadata.UID}})
}

func (p *pod) connect() {
	inside := "-n " + p.network + " "
	ip("netns add "+p.network, "link add "+p.network+" type veth peer name eth0 netns "+p.network,
		"link set "+p.network+" master pods up", inside+"link set lo up", inside+"link set eth0 up",
		inside+"addr add "+p.address+"/24 dev eth0", inside+"route add default via "+gateway)
	if p.spec.Subdomain == "" {
		return
	}
	if s := serviceOf(p.get("services/" + p.spec.Subdomain)); s.PublishNotReadyAddresses && s.selects(p) {
		p.resolve(p.spec.Hostname+"."+p.spec.Subdomain+domain, p.address)
	}
}

func (p *pod) deleted() bool {
	now, _ := p.call(http.MethodGet, p.path, nil)
	return now.Metadata.UID != p.Metadata.UID || now.Metadata.DeletionTimestamp != ""
}

func (p *pod) report(status fields) {
	p.call(http.MethodPatch, p.path+"/status", fields{"metadata": fields{"uid": p.Metadata.UID}, "status": status})
}

func (k *kubernetes) secret(name string) map[string]string {
	data := k.get("secrets/" + name).Data
	for key, value := range data {
		data[key] = string(must(base64.StdEncoding.DecodeString(value)))
	}
	return data
}

func (p *pod) volume(v volumeSpec) string {
	switch {
	case v.EmptyDir != nil:
		return p.scratch()
	case v.ConfigMap != nil:
		return p.project(v.ConfigMap, p.get("configmaps/"+v.ConfigMap.Name).Data)
	case v.Secret != nil:
		return p.project(v.Secret, p.secret(v.Secret.SecretName))
	}
	dir := filepath.Join(p.dir, p.get("persistentvolumeclaims/"+v.PersistentVolumeClaim.ClaimName).Metadata.UID)
	check(os.MkdirAll(dir+"/lost+found", 0o700))
	check(os.Chown(dir, 0, p.spec.SecurityContext.FSGroup))
	check(os.Chmod(dir, 0o775|os.ModeSetgid))
	return dir
}

// project lays files out as the kubelet does: each top-level name is a link into the link ..data.
func (p *pod) project(v *projection, data map[string]string) string {
	files, dir := data, p.scratch()
	if v.Items != nil {
		files = map[string]string{}
		for _, item := range v.Items {
			files[item.Path] = data[item.Key]
		}
	}
	check(os.Symlink("..1", dir+"/..data"))
	for name, text := range files {
		path := p.write(filepath.Join(filepath.Base(dir), "..1", name), text)
		check(os.Chown(path, 0, p.spec.SecurityContext.FSGroup))
		check(os.Chmod(path, v.DefaultMode))
		top, _, _ := strings.Cut(name, "/")
		_ = os.Symlink("..data/"+top, filepath.Join(dir, top)) // files may share a folder
	}
	return dir
}

func (p *pod) container(spec containerSpec) container {
	c := container{Network: p.network, Mounts: map[string]mount{}}
	if version, _ := lastRelease(); spec.Image == "signalbox:"+version {
		c.Mounts["/usr/bin"] = mount{os.Getenv(releasedVariable), true}
	}
	for _, m := range spec.VolumeMounts {
		c.Mounts[m.MountPath] = mount{p.volumes[m.Name], m.ReadOnly}
	}
	for _, e := range spec.Env {
		if ref := e.ValueFrom.SecretKeyRef; ref != nil {
			e.Value = p.secret(ref.Name)[ref.Key]
		} else if ref := e.ValueFrom.FieldRef; ref != nil && ref.FieldPath == "metadata.name" {
			e.Value = p.Metadata.Name
		}
		c.Env = append(c.Env, e.Name+"="+e.Value)
	}
	return c
}

func (p *pod) launch(spec containerSpec) *exec.Cmd {
	return p.start(p.Metadata.Name, p.command(p.container(spec), spec.Command...))
}

// complete runs containers in turn, and reports a failure under a key of the pod's status.
func (p *pod) complete(specs []containerSpec, key string) bool {
	for _, spec := range specs {
		for cmd := p.launch(spec); cmd.Wait() != nil; cmd = p.launch(spec) {
			if p.spec.RestartPolicy != "OnFailure" || p.deleted() {
				end := fields{"exitCode": cmd.ProcessState.ExitCode(), "finishedAt": time.Now()}
				p.report(fields{"phase": "Failed", key: []fields{{"name": spec.Name, "state": fields{"terminated": end}}}})
				return false
			}
			time.Sleep(time.Second)
		}
	}
	return true
}

func (p *pod) runJob() {
	if p.complete(p.spec.InitContainers, "initContainerStatuses") && p.complete(p.spec.Containers, "containerStatuses") {
		p.report(fields{"phase": "Succeeded"})
	}
}

func (p *pod) setReady(ready bool) {
	status := "False"
	p.ready.Delete(p.Metadata.Name)
	if ready {
		status = "True"
		p.ready.Store(p.Metadata.Name, p)
	}
	p.report(fields{"phase": "Running", "conditions": []fields{{"type": "Ready", "status": status}}})
}

// serve runs the one container of a node. Whatever would make the kubelet restart or kill it fails the test.
func (p *pod) serve() {
	if len(p.spec.Containers) != 1 || !p.complete(p.spec.InitContainers, "initContainerStatuses") {
		p.t.Errorf("%s does not start", p.path)
		return
	}
	spec := p.spec.Containers[0]
	cmd, launched := p.launch(spec), time.Now()
	alive := &spec.StartupProbe
	alive.passed = launched
	for ready := false; !p.deleted(); time.Sleep(pollEvery) {
		if !alive.holds(p.address) {
			p.t.Errorf("%s fails its probe %s", p.path, alive.HTTPGet.Path)
			break
		}
		if alive.passed.After(launched) {
			spec.LivenessProbe.passed = alive.passed
			alive = &spec.LivenessProbe
		}
		if spec.ReadinessProbe.holds(p.address) != ready {
			ready = !ready
			p.setReady(ready)
		}
	}
	p.setReady(false)
	kill := time.AfterFunc(seconds(p.spec.TerminationGracePeriodSeconds), func() { _ = cmd.Process.Kill() })
	defer kill.Stop()
	time.Sleep(seconds(spec.Lifecycle.PreStop.Sleep.Seconds))
	check(cmd.Process.Signal(syscall.SIGTERM))
	if err := cmd.Wait(); err != nil {
		p.t.Errorf("%s: %v", p.path, err)
	}
}
