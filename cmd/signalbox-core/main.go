// Command signalbox-core is a core node of the cluster.
package main

import (
	"signalbox/cmd/config"
	"signalbox/cmd/corecmd"
)

var version = config.Version

func main() { config.Main(corecmd.Command("signalbox-core", version)) }
