// Command signalbox-sim makes a bus fleet from a seed and sends its readings
// to a real MQTT broker, to a file, or as a load whose results it measures. It
// also plays recordings, and devices that a template describes.
package main

import (
	"github.com/spf13/cobra"

	"signalbox/cmd/config"
)

var version = config.Version

func main() {
	root := &cobra.Command{Use: "signalbox-sim", Short: "Simulated buses and other devices", Version: version, SilenceUsage: true, SilenceErrors: true}
	root.AddCommand(generateCommand(), runCommand(), playCommand(), devicesCommand(), loadCommand(), w1Command(), loopCommand(), benchCommand())
	config.Main(root)
}
