package deploytest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/gocql/gocql"

	devservices "signalbox/deploy/dev"
	"signalbox/internal/feature"
)

type composeService struct {
	Image               string
	Build               struct{ Context, Dockerfile string }
	Entrypoint, Command []string
	Environment         map[string]string
	Tmpfs               []string
	DependsOn           map[string]struct {
		Condition string
		Required  bool
	} `json:"depends_on"`
	Volumes []struct {
		Type, Source, Target string
		ReadOnly             bool `json:"read_only"`
		Bind, Volume         ignored
	}
	Ports []struct {
		HostIP                            string `json:"host_ip"`
		Mode, Target, Published, Protocol ignored
	}
	Healthcheck struct {
		Test              []string
		Interval, Timeout ignored
		StartPeriod       ignored `json:"start_period"`
	}
	Restart string

	Networks, Profiles ignored
	ReadOnly           ignored `json:"read_only"` // a container here always is
	CapDrop            ignored `json:"cap_drop"`
	SecurityOpt        ignored `json:"security_opt"`
	StopGracePeriod    ignored `json:"stop_grace_period"`
}

// compose runs the services that are built from the Dockerfile.
type compose struct {
	*sandbox
	services map[string]composeService
	failed   map[string]error // the jobs of the last up
	running  map[string]*exec.Cmd

	// released is a folder with the deploy/ of the last release, whose files and programs are used; "" = this build's.
	released string
}

// up is docker compose up: it runs the jobs again, and leaves the running services alone.
func (c *compose) up(env ...string) {
	config := exec.Command("docker-compose", "--profile=buses", "config", "--format=json")
	config.Dir = cmp.Or(c.released, repository) + "/deploy/compose"
	config.Env = append(os.Environ(), env...)
	var file struct{ Services json.RawMessage }
	check(json.Unmarshal([]byte(must(output(config))), &file))
	c.services = strictly[map[string]composeService](file.Services)
	c.failed = map[string]error{}
	done := map[string]bool{}
	for name := range c.services {
		c.upService(name, done)
	}
}

func (c *compose) upService(name string, done map[string]bool) {
	service := c.services[name]
	for _, p := range service.Ports {
		expect(c.t, p.HostIP, "127.0.0.1")
	}
	if done[name] || service.Image != "" {
		return
	}
	done[name] = true
	must(os.Stat(service.Build.Context + "/" + service.Build.Dockerfile))
	for other, needs := range service.DependsOn {
		c.upService(other, done)
		if err := c.failed[other]; err != nil && needs.Required {
			c.t.Fatalf("%s does not start, because %s failed: %v", name, other, err)
		}
		if needs.Condition == "service_healthy" {
			await(c.t, "", c.exec(other, c.services[other].Healthcheck.Test[1:]...))
		}
	}
	cmd := c.command(c.container(name), append(service.Entrypoint, service.Command...)...)
	if service.Restart == "" {
		c.failed[name] = c.start(name, cmd).Wait()
	} else if c.running[name] == nil {
		c.running[name] = c.start(name, cmd)
	}
}

func (c *compose) container(name string) container {
	service, out := c.services[name], container{Mounts: map[string]mount{}}
	const proxy = "127.0.0.1:3128" // of Docker's settings; nothing listens there in the sandbox
	env := map[string]string{"HTTPS_PROXY": "http://" + proxy, "all_proxy": "socks5://" + proxy, "NO_PROXY": "localhost"}
	maps.Copy(env, service.Environment)
	for key, value := range env {
		out.Env = append(out.Env, key+"="+value)
	}
	if c.released != "" && name != "buses" { // the simulator is no part of a deployment
		out.Mounts["/usr/bin"] = mount{os.Getenv(releasedVariable), true}
	}
	for _, target := range service.Tmpfs {
		out.Mounts[target] = mount{Source: c.scratch()}
	}
	for _, v := range service.Volumes {
		if v.Type == "volume" {
			v.Source = c.dir + "/volume-" + v.Source
			if _, err := os.Stat(v.Source); err != nil { // a new volume is a copy of the image's directory
				run(c.t, "cp", "-a", c.image+v.Target, v.Source)
			}
		}
		out.Mounts[v.Target] = mount{v.Source, v.ReadOnly}
	}
	return out
}

func (c *compose) exec(name string, command ...string) func() (string, error) {
	return func() (string, error) { return output(c.command(c.container(name), command...)) }
}

func (c *compose) signalbox(args ...string) func() (string, error) {
	return c.exec("core", append(append([]string{"signalbox"}, args...), "--data-dir=.")...)
}

func (c *compose) stop(names ...string) {
	for _, name := range names {
		check(c.running[name].Process.Signal(syscall.SIGTERM))
		check(c.running[name].Wait())
		delete(c.running, name)
	}
}

func (c *compose) secondDay() {
	t, project := c.t, c.dir+"/project"
	c.step("recreate, with mistakes in the project and in TZ")
	run(t, "cp", "-r", repository+"/deploy/bus", project)
	mistake := c.write("project/typo.sql", "CREATE STREAMING TABLE t AS SELECT tyme FROM STREAM bus;")
	c.stop("agent", "core")
	c.up("SIGNALBOX_PROJECT="+project, "TZ=Asia/Tokio")
	expect(t, c.failed["apply"], "exit status 2")
	now := time.Now().UTC().Format(time.DateTime)
	await(t, "true", c.signalbox("query", "SELECT max(time) > TIMESTAMP '"+now+"' FROM bus_now"))
	await(t, `"Asia/Tokio" cannot be loaded`, c.signalbox("status"))
	check(os.Remove(mistake))

	c.step("add a time zone, a private CA and a secret, to a project that signalbox up has used")
	check(os.MkdirAll(project+"/data/core", 0o700))
	hook := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "key ", r.URL.Path[1:])
	}))
	defer hook.Close()
	block := &pem.Block{Type: "CERTIFICATE", Bytes: hook.Certificate().Raw}
	ca := c.write("company.pem", string(pem.EncodeToMemory(block)))
	override := c.write("override.yaml", "services: {core: {volumes: ['"+ca+":/etc/ssl/certs/company.pem:ro']}}")
	hour := time.Now().UTC().Hour() + 9
	c.write("project/hook.yaml", fmt.Sprintf("receivers: [{name: hook, url: 'file:hook', quiet: ['%02d:00-%02d:00']}]",
		hour%24, (hour+3)%24))
	secrets := c.scratch()
	c.stop("core")
	c.up("SIGNALBOX_PROJECT="+project, "TZ=Asia/Tokyo", "SIGNALBOX_SECRETS="+secrets,
		"COMPOSE_FILE=compose.yaml:"+override)
	check(c.failed["apply"])
	await(t, "quiet hours", c.signalbox("receivers", "list"))
	await(t, "secrets/hook can't be read", c.signalbox("status"))
	c.write("volume-core/secrets/hook", hook.URL+"/old") // the only place in 0.6.0
	await(t, "key old", c.signalbox("receivers", "test", "hook"))
	check(os.WriteFile(secrets+"/hook", []byte(hook.URL+"/new"), 0o644))
	await(t, "key new", c.signalbox("receivers", "test", "hook"))
	public := must(os.ReadFile(c.image + "/etc/ssl/certs/ca-certificates.crt"))
	if bytes.Count(public, []byte("BEGIN")) < 50 {
		t.Error("the image's trust store lacks the public CAs")
	}
}

// upgradeFromRelease deploys the last release on new volumes, and then this build on the same ones.
func (c *compose) upgradeFromRelease() {
	t := c.t
	version, commit := lastRelease()
	c.step("install " + version)
	c.stop("agent", "core")
	for _, volume := range must(filepath.Glob(c.dir + "/volume-*")) {
		check(os.RemoveAll(volume))
	}

	c.released = c.scratch()
	run(t, "git", "-c", "safe.directory=*", "-C", repository, "archive", "--output="+c.released+"/deploy.tar", commit, "deploy")
	run(t, "tar", "-x", "-C", c.released, "-f", c.released+"/deploy.tar")
	c.up()
	check(c.failed["apply"])
	await(t, version, c.exec("core", "signalbox-core", "--version"))
	await(t, "true", c.signalbox("query", "SELECT count(*) > 0 FROM bus_now"))
	await(t, "sbx_", c.signalbox("token", "create", "bea", "--role=admin"))

	c.step("upgrade")
	c.stop("agent", "core")
	stopped := "TIMESTAMP '" + time.Now().UTC().Add(time.Second).Format(time.DateTime) + "'"
	c.released = ""
	c.up()
	check(c.failed["apply"])
	await(t, "bea", c.signalbox("token", "list"))
	await(t, "true", c.signalbox("query", "SELECT max(time) > "+stopped+" FROM bus_now"))
	await(t, fmt.Sprintf(`"feature_level":%d`, feature.NewestLevel), func() (string, error) {
		status, err := c.signalbox("status", "--json")()
		return strings.ReplaceAll(status, " ", ""), err
	})
}

func testCompose(s *sandbox) {
	t, c := s.t, &compose{sandbox: s, running: map[string]*exec.Cmd{}}
	cassandra := devservices.CassandraAway(t)
	conf := string(must(os.ReadFile(repository + "/deploy/compose/mosquitto.conf")))
	conf = "user root\n" + strings.ReplaceAll(conf, "/mosquitto/data", s.scratch())
	s.start("broker", exec.Command("mosquitto", "-c", s.write("mosquitto.conf", conf)))
	await(t, "", func() (string, error) { return try("mosquitto_pub", "-h", "127.0.0.1", "-t", "up", "-n") })
	s.resolve("broker", "127.0.0.1")
	s.resolve("core", "127.0.0.1")
	s.resolve("cassandra", cassandra.Host)

	s.step("up; Cassandra is the last to answer")
	c.up()
	check(c.failed["apply"])
	cassandra.Start()
	await(t, "BusFull", func() (string, error) {
		out, _ := try("mosquitto_sub", "-h", "127.0.0.1", "-v", "-t", "signalbox/state/#", "-W", "2") // always times out
		return out, nil
	})
	await(t, "b0", func() (bus string, err error) {
		cluster := gocql.NewCluster(cassandra.Host)
		cluster.Timeout = time.Minute
		session, err := cluster.CreateSession()
		if err != nil {
			return "", err
		}
		defer session.Close()
		err = session.Query("SELECT bus_id FROM signalbox.bus_now LIMIT 1").Scan(&bus)
		return bus, err
	})

	c.secondDay()
	await(t, "sbx_", c.signalbox("token", "create", "ann", "--role=admin"))

	s.step("restore")
	await(t, "checked", c.signalbox("backup", "/var/lib/signalbox-backups"))
	c.stop("core")
	check(os.RemoveAll(s.dir + "/volume-core"))
	lost := time.Now().UTC().Add(time.Second).Format(time.DateTime)
	c.up("SIGNALBOX_RESTORE=/var/lib/signalbox-backups")
	check(c.failed["apply"])
	await(t, "ann", c.signalbox("token", "list"))
	await(t, "true", c.signalbox("query", "SELECT max(time) > TIMESTAMP '"+lost+"' FROM bus_now"))

	c.upgradeFromRelease()
}
