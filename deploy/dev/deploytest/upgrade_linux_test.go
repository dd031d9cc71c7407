package deploytest

import (
	"os"
	"strings"
)

func (r *release) installReleased() {
	dir := r.scratch()
	_, commit := lastRelease()
	run(r.t, "git", "-c", "safe.directory=*", "-C", repository, "archive", "--prefix=signalbox/",
		"--output="+dir+"/chart.tgz", commit+":deploy/helm/signalbox")
	run(r.t, "helm", "install", "sb", dir+"/chart.tgz", "--values", r.write("values.yaml", values),
		"--wait", "--timeout="+patience.String())
}

// podIDs changes when a node's pod is replaced, or is about to be.
func (r *release) podIDs() string {
	return run(r.t, "kubectl", "get", "pods", "--selector=app.kubernetes.io/component=core",
		"--output=jsonpath={range .items[*].metadata}<{.uid}{.deletionTimestamp}>{end}")
}

// expectRefusal checks that the hook fails for these reasons, and that the pods and their settings are unchanged.
func (r *release) expectRefusal(set string, reasons ...string) {
	r.t.Helper()
	state := func() string { return r.podIDs() + r.get("configmaps/sb").Data["core.yaml"] }
	before := state()
	expect(r.t, r.tryUpgrade("--set="+set), "pre-upgrade hooks failed")
	pod := run(r.t, "kubectl", "get", "pods", "--selector=job-name=sb-check", "--sort-by=.metadata.creationTimestamp",
		"--output=jsonpath={.items[-1].metadata.name}")
	for _, reason := range reasons {
		expect(r.t, string(must(os.ReadFile(r.dir+"/"+pod+".log"))), reason)
	}
	expect(r.t, state(), before)
}

func (r *release) refuseMistakes(ca, otherCA string) {
	r.step("refuse upgrades with mistakes")
	r.expectRefusal("config.history.kep=14d", "kep", "upgradeCheck.enabled=false")
	r.expectRefusal("receivers.secretName=,config.mqtt.brokers={broker},env[0].name=TZ,env[0].value=Europe/Helsinky",
		"receiver hook", "mqtt.brokers", "Helsinky")
	expect(r.t, r.tryUpgrade("--set=receivers.secretName=absent"), "there is no Secret absent")
	r.useCA(otherCA)
	r.expectRefusal("image.tag=next", "the new CA would lock out sb-0")
	r.useCA(ca)
	r.hasAll("sb-0")
}

// upgradeAndRollBack goes back by image tag, which runs the check with the released programs.
func (r *release) upgradeAndRollBack() {
	r.step("upgrade, and roll back")
	releasedVersion, _ := lastRelease()
	for _, tag := range []string{"", releasedVersion} {
		r.upgrade("--set=image.tag=" + tag)
		r.hasAll("sb-0")
		status := await(r.t, "", r.exec("sb-0", "status", "--json"))
		if strings.Contains(status[:strings.Index(status, "feature_level")], releasedVersion) != (tag != "") {
			r.t.Fatalf("the tag %q runs the wrong version: %s", tag, status)
		}
	}

	r.step("do not check the repair of a cluster that is down")
	r.holdPod("sb-0", "")
	r.expectNoCheck("image.tag=next")
	r.pending.Store("")
	r.hasAll("sb-0")
}

// holdPod takes a pod down until r.pending is cleared, and waits for the number of ready pods; "" = none.
func (r *release) holdPod(name, ready string) {
	r.pending.Store(name)
	run(r.t, "kubectl", "delete", "pod", name, "--timeout="+patience.String())
	await(r.t, "<"+ready+">", func() (string, error) {
		return try("kubectl", "get", "statefulset", "sb", "--output=jsonpath=<{.status.readyReplicas}>")
	})
}

func (r *release) expectNoCheck(set string) {
	r.t.Helper()
	plan := run(r.t, "helm", "upgrade", "sb", chart, "--reuse-values", "--dry-run=server", "--set="+set)
	expect(r.t, plan, "sb-apply") // hooks are listed
	if strings.Contains(plan, "sb-check") {
		r.t.Fatalf("an upgrade with %s would be checked", set)
	}
}

func (r *release) refuseQuorumLoss() {
	r.step("refuse an upgrade while a host is down")
	r.holdPod("sb-0", "2")
	r.hasAll("sb-1", "sb-2")
	r.expectRefusal("config.history.keep=14d", "sb-0 is not ready")
	r.expectNoCheck("config.history.keep=14d,upgradeCheck.enabled=false")
	r.expectNoCheck("pipeline.prune=true") // restarts no pod
	r.hasAll("sb-1", "sb-2")
	r.pending.Store("")
	r.hasAll(nodes...)
}
