package devservices

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// SparkCluster is a standalone master with workers of one core each. Killing a worker kills its executors too.
type SparkCluster struct {
	Workers []*Server
	master  *Server
	url     string
}

// LaunchSpark starts a cluster that lives as long as the test, without waiting for it.
func LaunchSpark(t testing.TB, workers int) *SparkCluster {
	t.Helper()
	master := sparkDaemon(t, "master.Master")
	c := &SparkCluster{master: master, url: "spark://" + master.Addr}
	for range workers {
		c.Workers = append(c.Workers,
			sparkDaemon(t, "worker.Worker", "--cores", "1", "--memory", "1g", "--work-dir", "DIR/work", c.url))
	}
	return c
}

// Wait waits until the master has registered all workers.
func (c *SparkCluster) Wait(t testing.TB) {
	t.Helper()
	for _, w := range c.Workers {
		w.ready = func() error {
			if text, _ := os.ReadFile(filepath.Join(w.Dir, "output.log")); !bytes.Contains(text, []byte(registered)) {
				return errors.New("not registered")
			}
			return nil
		}
		if err := errors.Join(c.master.Wait(), w.Wait()); err != nil {
			t.Fatal(err)
		}
	}
}

const registered = "Successfully registered with master"

func sparkDaemon(t testing.TB, class string, args ...string) *Server {
	t.Helper()
	// A busy machine must not look like a dead one.
	options := "SPARK_DAEMON_JAVA_OPTS=" + quickJVM + " -Djava.io.tmpdir=DIR -Dspark.worker.timeout=600" +
		" -Dspark.master.rest.enabled=false"
	program := sparkCommand(t, "spark-class", "org.apache.spark.deploy."+class,
		"--host", "127.0.0.1", "--port", "PORT", "--webui-port", "0")
	s := newServer(t, FreeAddress(t), nil, slices.Concat([]string{"env", options}, program, args)...)
	s.group = true
	s.Launch()
	return s
}

// Job prepares spark-submit for a job on the cluster.
func (c *SparkCluster) Job(t testing.TB, job ...string) *SparkJob {
	t.Helper()
	settings := sparkSettings("executor.memory=700m", "executor.extraJavaOptions="+quickJVM, "sql.shuffle.partitions=2",
		"locality.wait=0", "network.timeout=600s", "cassandra.connection.timeoutMS=120000")
	return newSparkJob(t, quickJVM, slices.Concat([]string{"--master", c.url}, settings, job))
}

// LocalSparkJob prepares spark-submit for a job in one process, with the defaults of Java and the job.
func LocalSparkJob(t testing.TB, job ...string) *SparkJob {
	t.Helper()
	local := []string{"--master", "local[2]", "--driver-memory", "2g"}
	return newSparkJob(t, "", slices.Concat(local, sparkSettings(), job))
}

// SparkJob is a driver that has the connectors for Cassandra and Kafka.
type SparkJob struct{ *Server }

func newSparkJob(t testing.TB, javaOptions string, args []string) *SparkJob {
	t.Helper()
	connectors := filepath.Join(jars(t, "spark-connectors"), "*")
	addr := FreeAddress(t)
	_, port, _ := net.SplitHostPort(addr)
	// Behind Spark's own jars, of which the connectors bring older versions.
	program := sparkCommand(t, "spark-submit", "--driver-java-options", javaOptions+" -Djava.io.tmpdir=DIR",
		"--conf", "spark.driver.port="+port, "--conf", "spark.executorEnv.SPARK_DIST_CLASSPATH="+connectors,
		"--conf", "spark.sql.warehouse.dir=DIR/warehouse")
	s := newServer(t, addr, nil, slices.Concat([]string{"env", "SPARK_DIST_CLASSPATH=" + connectors}, program, args)...)
	s.group = true
	t.Cleanup(func() {
		if t.Failed() {
			t.Log((&SparkJob{s}).Output())
		}
	})
	return &SparkJob{s}
}

// Output is what the job has printed, in all its runs.
func (j *SparkJob) Output() string {
	text, _ := os.ReadFile(filepath.Join(j.Dir, "output.log")) // there is none before the start
	return string(text)
}

// Ended reports whether the job has ended by itself.
func (j *SparkJob) Ended() bool {
	select {
	case <-j.gone:
		return true
	default:
		return false
	}
}

// CPUSeconds is the CPU time of the driver's JVM so far.
func (j *SparkJob) CPUSeconds() float64 {
	const ticksPerSecond = 100
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", j.cmd.Process.Pid))
	if err != nil {
		j.t.Fatal(err)
	}
	ticks := 0
	for _, field := range strings.Fields(string(stat))[13:17] { // user and system, its own and of ended children
		n, _ := strconv.Atoi(field)
		ticks += n
	}
	return float64(ticks) / ticksPerSecond
}
