# However busy the machine is, no reading becomes backlog, and only readings move the watermark.
live_window: 1h
idle_after: 1h
max_backoff: 1s
mappings: [{topic: in/depot, time: {clock: keep}}]
