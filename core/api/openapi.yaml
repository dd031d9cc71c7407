# A node serves this at /v1/openapi.json, completed by openapi.go: it adds the schemas that Go types define, each
# route's role, the age parameter and the error response.
openapi: 3.0.3
info:
  title: Signalbox HTTP API
  version: "1"
  description: >-
    Any core node answers every request. x-role is the least role that an operation needs: read, operate or admin for
    tokens, agent for client certificates. Responses may gain fields.
security:
  - token: []
paths:
  /v1/query:
    get:
      operationId: getQuery
      summary: Run a read-only SQL query
      parameters:
        - name: q
          in: query
          required: true
          description: The SQL text.
          schema: {type: string}
        - $ref: "#/components/parameters/params"
        - $ref: "#/components/parameters/format"
        - $ref: "#/components/parameters/width"
        - $ref: "#/components/parameters/height"
        - $ref: "#/components/parameters/theme"
        - $ref: "#/components/parameters/zone"
        - $ref: "#/components/parameters/series"
        - $ref: "#/components/parameters/type"
        - $ref: "#/components/parameters/stack"
        - $ref: "#/components/parameters/right"
        - $ref: "#/components/parameters/summary"
        - $ref: "#/components/parameters/from"
        - $ref: "#/components/parameters/to"
        - $ref: "#/components/parameters/range"
        - $ref: "#/components/parameters/describe"
        - $ref: "#/components/parameters/extend_last"
        - $ref: "#/components/parameters/sheet_zone"
      responses:
        "200":
          $ref: "#/components/responses/Rows"
    post:
      operationId: query
      summary: Run a read-only SQL query
      parameters:
        - $ref: "#/components/parameters/params"
        - $ref: "#/components/parameters/format"
        - $ref: "#/components/parameters/width"
        - $ref: "#/components/parameters/height"
        - $ref: "#/components/parameters/theme"
        - $ref: "#/components/parameters/zone"
        - $ref: "#/components/parameters/series"
        - $ref: "#/components/parameters/type"
        - $ref: "#/components/parameters/stack"
        - $ref: "#/components/parameters/right"
        - $ref: "#/components/parameters/summary"
        - $ref: "#/components/parameters/from"
        - $ref: "#/components/parameters/to"
        - $ref: "#/components/parameters/range"
        - $ref: "#/components/parameters/describe"
        - $ref: "#/components/parameters/extend_last"
        - $ref: "#/components/parameters/sheet_zone"
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/QueryRequest"}}
          text/plain: {schema: {type: string}}
      responses:
        "200":
          $ref: "#/components/responses/Rows"
  /v1/export:
    get:
      operationId: export
      summary: Download a stream or table of any size
      parameters:
        - name: table
          in: query
          required: true
          description: A stream or table.
          schema: {type: string}
        - name: from
          in: query
          description: Inclusive start, as for a query.
          schema: {type: string}
        - $ref: "#/components/parameters/zone"
        - name: to
          in: query
          description: Exclusive end, written like from.
          schema: {type: string}
        - name: format
          in: query
          description: The file format.
          schema: {type: string, enum: [csv, sheet, jsonl, table, parquet, prometheus], default: csv}
        - $ref: "#/components/parameters/sheet_zone"
      responses:
        "200":
          description: The rows. The connection is aborted if the export fails midway.
          content:
            text/plain: {schema: {type: string}}
            application/vnd.apache.parquet: {schema: {type: string, format: binary}}
  /v1/events:
    get:
      operationId: events
      summary: Follow table changes and alerts
      description: >-
        The events are change (ChangeEvent), alert (AlertTransition), reload (ReloadEvent) and missed (the number of
        events that a slow client lost). After reload, query the current state again.
      parameters:
        - name: table
          in: query
          description: Send only the changes of this streaming table, with their rows. An unknown table is a 404.
          schema: {type: string}
        - name: Last-Event-ID
          in: header
          description: Resume after this event. If that is not possible, the first event is reload.
          schema: {type: string}
      responses:
        "200":
          description: Server-sent events, without end.
          content:
            text/event-stream: {schema: {type: string}}
  /v1/status:
    get:
      operationId: status
      summary: Get the state of nodes, agents, tables and sinks
      description: >-
        `processing` is measured on the node that answers. `busy` is the fraction of the time that it spent applying log
        entries. `processing.queries` has an item for each streaming table (kind `streaming`) and alert rule (kind
        `alert`, named group/rule), with the streams and tables that it `reads`. `rows_in`, `rows_out` and `seconds`
        count from the start of the node; a rule's output rows are its alert transitions. Rates, `busy` and `share` cover
        the last `window_seconds`. `share` is a fraction of the busy time; the rest goes to decoding and storing.
      responses:
        "200":
          description: The cluster as this node sees it.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Status"}}
  /v1/tables:
    get:
      operationId: listTables
      summary: List streams and tables
      responses:
        "200":
          description: Their columns, keys and SQL.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Table"}}}
  /v1/documents:
    get:
      operationId: listDocuments
      summary: List pages, receivers or agent configs
      parameters:
        - name: kind
          in: query
          required: true
          description: Which declarations to list.
          schema: {type: string, enum: [page, receiver, agent config, scope]}
      responses:
        "200":
          description: The declarations, as text and parsed.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Document"}}}
  /v1/filters:
    get:
      operationId: listFilters
      summary: List the filters of the dashboards
      responses:
        "200":
          description: Each scope that a dashboard filters by, with the values that the caller can choose.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Filter"}}}
  /v1/alerts:
    get:
      operationId: listAlerts
      summary: List alerts and silences
      responses:
        "200":
          description: Active alerts, the latest resolved ones, and silences.
          content:
            application/json: {schema: {$ref: "#/components/schemas/AlertsResponse"}}
    post:
      operationId: actOnAlerts
      summary: Silence, acknowledge or close alerts
      description: >-
        "do" is silence, unsilence, ack, unack or close. "match" lists label conditions that must all hold, such as
        alertname=BusFull. A silence needs "for" (2h) or "until", and may start later, at "from". These two are dates
        or times, in UTC unless they have an offset. unsilence takes its id in "silence".
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/Action"}}
      responses:
        "200":
          description: What was done.
          content:
            application/json: {schema: {$ref: "#/components/schemas/ActionDone"}}
  /v1/receivers:
    get:
      operationId: listReceivers
      summary: List notification receivers
      responses:
        "200":
          description: Their delivery state.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/NotifyStatus"}}}
  /v1/receivers/test:
    post:
      operationId: testReceiver
      summary: Send a test notification
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/ReceiverTest"}}
      responses:
        "200":
          description: What the service answered.
          content:
            application/json: {schema: {$ref: "#/components/schemas/ReceiverTest"}}
  /v1/apply:
    post:
      operationId: apply
      summary: Change streams, tables, alerts and receivers atomically
      requestBody:
        required: true
        content:
          multipart/form-data: {schema: {$ref: "#/components/schemas/ApplyForm"}}
      responses:
        "200":
          description: The plan, and whether it was applied.
          content:
            application/json: {schema: {$ref: "#/components/schemas/CatalogAnswer"}}
  /v1/retire:
    post:
      operationId: retireDevice
      summary: Retire a device
      description: >-
        Its alerts end and its rows leave tables with state_ttl. "key" maps columns of the stream to values.
        Instead, "name" takes the device as a condition prints it, and ends only its conditions.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/CatalogDevice"}}
      responses:
        "200":
          description: What was done.
          content:
            application/json: {schema: {$ref: "#/components/schemas/ActionDone"}}
  /v1/rows:
    post:
      operationId: editRow
      summary: Add, change or delete a row of an editable table
      description: >-
        "key" names the row, and "set" has the new values of other columns. "old" has the values that the caller has
        seen; if the row no longer has them, the response is 409. So it is if the edit would replace or delete a
        value that "old" lacks, unless "overwrite" is true. A table that holds the members of a scope needs the role
        admin.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/RowEdit"}}
      responses:
        "200":
          description: In "done", one of added, changed, deleted and unchanged.
          content:
            application/json: {schema: {$ref: "#/components/schemas/ActionDone"}}
  /v1/rows/load:
    post:
      operationId: loadRows
      summary: Add and change the rows of a file in an editable table
      description: >-
        Rows are matched by their key, and a column that the file lacks keeps its values. The roles are those of
        /v1/rows.
      requestBody:
        required: true
        content:
          multipart/form-data:
            schema:
              type: object
              required: [table, file]
              properties:
                table: {type: string}
                file: {type: string, format: binary, description: "CSV, JSON or a workbook."}
                replace: {type: boolean, description: Also delete the rows that the file does not have.}
                dry_run: {type: boolean, description: Change nothing.}
                base:
                  type: integer
                  format: int64
                  description: The version of a dry run. The response is 409 if a row has changed since.
      responses:
        "200":
          description: What was changed, or would be.
          content:
            application/json: {schema: {$ref: "#/components/schemas/RowsChanged"}}
  /v1/rows/poll:
    post:
      operationId: pollRows
      summary: Poll the source of a table now
      description: If the poll fails, the response is 400 and has the cause.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/PollRequest"}}
      responses:
        "200":
          description: What the poll has changed.
          content:
            application/json: {schema: {$ref: "#/components/schemas/RowsChanged"}}
  /v1/jobs:
    get:
      operationId: listJobs
      summary: List the backfills, refreshes, forgets, imports and repairs in progress
      responses:
        "200":
          description: The jobs, oldest first.
          content:
            application/json: {schema: {$ref: "#/components/schemas/JobsResponse"}}
  /v1/jobs/cancel:
    post:
      operationId: cancelJob
      summary: Cancel a job that has changed nothing yet
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/CancelRequest"}}
      responses:
        "200":
          description: The jobs that are left.
          content:
            application/json: {schema: {$ref: "#/components/schemas/JobsResponse"}}
  /v1/refresh:
    post:
      operationId: refresh
      summary: Recompute a time range of a table from history
      description: >-
        "from" and "to" are times, dates or durations such as "3 days ago". It answers when the rows are queryable.
        With "dismiss", the status stops reporting the late rows of the range that cannot be included.
        With "current_rows", the readings of the range join the rows that static tables have now, also in later jobs.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/CatalogRefreshRequest"}}
      responses:
        "200":
          description: What was recomputed, and what was skipped.
          content:
            application/json: {schema: {$ref: "#/components/schemas/CatalogRefreshed"}}
  /v1/sinks/sync:
    post:
      operationId: syncSink
      summary: Resend stored rows and past alerts to a database sink
      description: >-
        It answers when resending has begun. "sink_gaps" in the status shows the progress.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/CatalogSyncRequest"}}
      responses:
        "200":
          description: The gaps of all sinks, oldest first.
          content:
            application/json: {schema: {$ref: "#/components/schemas/GapsResponse"}}
  /v1/sinks/dismiss:
    post:
      operationId: dismissSink
      summary: Dismiss the gaps of a sink that cannot be resent, and cancel its syncs
      description: >-
        An automatic repair goes on.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/DismissRequest"}}
      responses:
        "200":
          description: The gaps of all sinks, oldest first.
          content:
            application/json: {schema: {$ref: "#/components/schemas/GapsResponse"}}
  /v1/import:
    post:
      operationId: importStep
      summary: Do one step of signalbox import
      description: >-
        "do" is "plan" (warnings), "stored" (the readings that history has in the range),
        "complete" (add values to stored readings), "add" (store one frame) or
        "finish" (update the tables). "after" is "frames" of the previous answer. Times are microseconds since 1970.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/CatalogImportRequest"}}
      responses:
        "200":
          description: The result of the step; Parquet for "stored".
          content:
            application/json: {schema: {$ref: "#/components/schemas/CatalogImportAnswer"}}
            application/vnd.apache.parquet: {schema: {type: string, format: binary}}
  /v1/forget:
    post:
      operationId: forget
      summary: Erase the data of a device or person
      description: >-
        "key" maps columns of the stream to values. "from" and "to" limit it to a range of event time, and make
        "key" optional. This cannot be undone.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/ForgetRequest"}}
      responses:
        "200":
          description: What was erased.
          content:
            application/json: {schema: {$ref: "#/components/schemas/CatalogForgotten"}}
  /v1/cluster:
    post:
      operationId: changeMembers
      summary: Add or remove a node, or transfer leadership
      description: >-
        "do" is add, remove or transfer.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/MemberChange"}}
      responses:
        "200":
          description: The change that was made.
          content:
            application/json: {schema: {$ref: "#/components/schemas/MemberChange"}}
  /v1/backup:
    post:
      operationId: backup
      summary: Download a backup of the cluster
      responses:
        "200":
          description: A tar.zst archive. The header Signalbox-Backup has its file name.
          content:
            application/zstd: {schema: {type: string, format: binary}}
  /v1/debug:
    post:
      operationId: debug
      summary: Download this node's status, settings and profiles for a bug report
      responses:
        "200":
          description: A zip archive, after a CPU profile of five seconds.
          content:
            application/zip: {schema: {type: string, format: binary}}
  /v1/agents/invite:
    post:
      operationId: inviteAgent
      summary: Create an enrollment code for an agent
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/AgentRequest"}}
      responses:
        "200":
          description: A code that works once.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Invitation"}}
  /v1/agents/revoke:
    post:
      operationId: revokeAgent
      summary: Revoke an agent's certificates
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/AgentRequest"}}
      responses:
        "200":
          description: The agent.
          content:
            application/json: {schema: {$ref: "#/components/schemas/AgentRequest"}}
  /v1/agents/park:
    post:
      operationId: parkAgent
      summary: Park an agent until it returns
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/AgentRequest"}}
      responses:
        "200":
          description: The agent is parked.
          content:
            application/json: {schema: {$ref: "#/components/schemas/CatalogParked"}}
  /v1/agents/retire:
    post:
      operationId: retireAgent
      summary: Stop waiting for an agent
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/AgentRequest"}}
      responses:
        "200":
          description: The agent is retired.
          content:
            application/json: {schema: {$ref: "#/components/schemas/CatalogRetired"}}
  /v1/tokens:
    get:
      operationId: listTokens
      summary: List access tokens
      responses:
        "200":
          description: The tokens, without their secrets.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Token"}}}
    post:
      operationId: createToken
      summary: Create an access token
      description: >-
        "role" is read, operate or admin. Without "days" the token never expires.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/TokenRequest"}}
      responses:
        "200":
          description: The token. Its secret is shown only here.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Token"}}
  /v1/tokens/revoke:
    post:
      operationId: revokeToken
      summary: Revoke a token and its browser sessions
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/TokenRequest"}}
      responses:
        "200":
          description: The revoked token.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Token"}}
  /v1/login:
    get:
      operationId: whoAmI
      summary: Identify the caller
      responses:
        "200":
          description: The name is empty without credentials.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Me"}}
    post:
      operationId: logIn
      summary: Exchange a token for a session cookie
      requestBody:
        required: true
        content:
          application/json: {schema: {type: object, required: [token], properties: {token: {type: string}}}}
      responses:
        "200":
          description: The caller.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Me"}}
  /v1/login/oidc/start:
    post:
      operationId: startSingleSignOn
      summary: Start a login at the OpenID Connect provider
      responses:
        "200":
          description: The provider's login page. A cookie binds the attempt to this browser.
          content:
            application/json: {schema: {type: object, required: [url], properties: {url: {type: string}}}}
  /v1/login/oidc/finish:
    post:
      operationId: finishSingleSignOn
      summary: Exchange the provider's authorization code for a session cookie
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [state, code], properties: {state: {type: string}, code: {type: string}}}
      responses:
        "200":
          description: The caller.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Me"}}
  /v1/login/renew:
    post:
      operationId: renewLogin
      summary: Extend a browser session while its token is valid
      responses:
        "200":
          description: The caller.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Me"}}
  /v1/logout:
    post:
      operationId: logOut
      summary: End the browser session
      responses:
        "200":
          description: An empty caller.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Me"}}
  /v1/agent:
    get:
      operationId: connectAgent
      summary: Open an edge agent's uplink
      responses:
        "101":
          description: A WebSocket with the binary agent protocol.
  /v1/agents/enroll:
    post:
      operationId: enrollAgent
      summary: Exchange an enrollment token and a certificate request for a certificate
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/WireEnroll"}}
      responses:
        "200":
          description: The certificate, as PEM.
          content:
            application/json: {schema: {$ref: "#/components/schemas/WireCertificate"}}
  /v1/agents/renew:
    post:
      operationId: renewAgent
      summary: Renew the calling agent's certificate
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/WireEnroll"}}
      responses:
        "200":
          description: The certificate, as PEM.
          content:
            application/json: {schema: {$ref: "#/components/schemas/WireCertificate"}}
  /v1/ca:
    get:
      operationId: getCA
      summary: Get the cluster's CA certificate
      responses:
        "200":
          description: The certificate.
          content:
            application/x-pem-file: {schema: {type: string}}
  /gtfs-rt/vehicle-positions.pb:
    get:
      operationId: vehiclePositions
      summary: Get a table as a GTFS-Realtime feed
      parameters:
        - name: table
          in: query
          description: The table to publish.
          schema: {type: string, default: vehicle_positions}
        - name: format
          in: query
          description: JSON instead of protobuf.
          schema: {type: string, enum: [json]}
      responses:
        "200":
          description: A FeedMessage. The header Signalbox-Left-Out counts invalid values.
          content:
            application/x-protobuf: {schema: {type: string, format: binary}}
            application/json: {schema: {type: object}}
  /v1/openapi.json:
    get:
      operationId: openAPI
      summary: Get this description
      responses:
        "200":
          description: An OpenAPI document.
          content:
            application/json: {schema: {type: object}}
  /metrics:
    get:
      operationId: metrics
      summary: Get this node's metrics
      responses:
        "200":
          description: The Prometheus text format.
          content:
            text/plain: {schema: {type: string}}
  /healthz:
    get:
      operationId: health
      summary: Liveness probe
      responses:
        "200":
          description: The process answers.
          content:
            text/plain: {schema: {type: string}}
  /readyz:
    get:
      operationId: ready
      summary: Readiness probe
      responses:
        "200":
          description: The node takes readings and queries.
          content:
            text/plain: {schema: {type: string}}
        "503":
          description: Why it does not.
          content:
            text/plain: {schema: {type: string}}
  /:
    get:
      operationId: webUI
      summary: Open the web UI
      responses:
        "200":
          description: Static files, without data.
          content:
            text/html: {schema: {type: string}}
components:
  securitySchemes:
    token: {type: http, scheme: bearer}
  parameters:
    filter:
      name: filter
      in: query
      description: Narrow rows and alerts to one value of a scope, such as depot:north. Several filters all apply.
      schema: {type: array, maxItems: 8, items: {type: string}}
    age:
      name: age
      in: query
      description: Accept a cached response up to this many seconds old.
      schema: {type: integer, minimum: 1, maximum: 60}
    params:
      name: params
      in: query
      description: Parameter values as JSON, an array for ? markers or an object for :name markers.
      schema: {type: string}
    format:
      name: format
      in: query
      description: Another format than JSON. svg is a chart, and chart is its data.
      schema: {type: string, enum: [csv, sheet, jsonl, table, parquet, prometheus, svg, chart]}
    from:
      name: from
      in: query
      description: >-
        Restricts the time series that the query reads, unless it uses :from or :to. A date, an RFC 3339 time with
        optional seconds, an age such as 24h, today, yesterday, this-week, this-month, this-year or all.
      schema: {type: string}
    to:
      name: to
      in: query
      description: Exclusive end of that range, written like from.
      schema: {type: string}
    range:
      name: range
      in: query
      description: With default, from and to apply only if the query has no time condition of its own.
      schema: {type: string, enum: [default]}
    describe:
      name: describe
      in: query
      description: Adds what the node knows about each column, such as its period.
      schema: {type: boolean}
    sheet_zone:
      name: sheet_zone
      in: query
      description: With format=sheet, writes timestamps in this time zone, with their offset. An export takes it only for a stream.
      schema: {type: string}
    extend_last:
      name: extend_last
      in: query
      description: Time-weighted aggregates count each device's last value up to the end of the range, or to now.
      schema: {type: boolean}
    series:
      name: series
      in: query
      description: The series to chart. The default is those with the highest values.
      schema: {type: array, maxItems: 8, items: {type: string}}
    type:
      name: type
      in: query
      description: The kind of chart, for format=chart.
      schema: {type: string, enum: [line, steps, bars, states, heatmap, pie]}
    stack:
      name: stack
      in: query
      description: Aligns lines or bars for stacking, and adds the sum of the omitted series.
      schema: {type: boolean}
    right:
      name: right
      in: query
      description: The columns of a second value axis.
      schema: {type: array, items: {type: string}}
    summary:
      name: summary
      in: query
      description: Adds the last, mean, lowest and highest value and the sum of each series, for format=chart.
      schema: {type: boolean}
    width:
      name: width
      in: query
      description: Chart width in pixels.
      schema: {type: integer}
    height:
      name: height
      in: query
      description: Chart height in pixels.
      schema: {type: integer}
    theme:
      name: theme
      in: query
      description: Chart colours.
      schema: {type: string, enum: [light, dark]}
    zone:
      name: zone
      in: query
      description: Time zone of the chart, of calendar ranges and of times without an offset, such as Europe/Helsinki.
      schema: {type: string}
  responses:
    Error:
      description: An error. 429 and 503 carry Retry-After. After 504 a change may or may not have been applied.
      content:
        application/json: {schema: {$ref: "#/components/schemas/Failure"}}
    Rows:
      description: The result.
      headers:
        Signalbox-Index: {description: The log index that the result reflects., required: true, schema: {type: integer}}
        Signalbox-Range: {description: A default range was not applied., schema: {type: string, enum: [ignored]}}
        Signalbox-Notice: {description: Where history begins if the query reaches further back., schema: {type: string}}
        Signalbox-Rows: {description: The number of rows., required: true, schema: {type: integer}}
      content:
        application/json: {schema: {$ref: "#/components/schemas/Rows"}}
        text/plain: {schema: {type: string}}
        application/vnd.signalbox.chart+json: {schema: {$ref: "#/components/schemas/SeriesChart"}}
        image/svg+xml: {schema: {type: string}}
        application/vnd.apache.parquet: {schema: {type: string, format: binary}}
  schemas:
    QueryRequest:
      type: object
      required: [query]
      properties:
        query: {type: string, example: "SELECT * FROM bus_now WHERE route = :route"}
        params:
          description: An array for ? markers, or an object for :name markers.
          oneOf:
            - {type: array, items: {nullable: true}}
            - {type: object, additionalProperties: true}
    Rows:
      type: object
      required: [index, columns, rows]
      properties:
        index: {type: integer, format: int64, description: The log index that the result reflects.}
        columns: {type: array, items: {$ref: "#/components/schemas/TableColumn"}}
        all_time: {type: boolean, description: With describe. The query reads a time series without any range.}
        range: {$ref: "#/components/schemas/TimeuseReport"}
        utc_days: {type: boolean, description: With describe. The query's days begin at midnight UTC.}
        rows: {type: array, items: {type: array, items: {nullable: true}}}
    ChangeEvent:
      type: object
      description: It has data only for a subscription to one table, and for at most 500 rows.
      required: [index, table, rows]
      properties:
        index: {type: integer, format: int64}
        table: {type: string}
        rows: {type: integer, description: The number of changed rows.}
        data: {$ref: "#/components/schemas/Rows"}
        deleted: {type: array, items: {type: boolean}, description: Which rows of data are deletions.}
    ReloadEvent:
      type: object
      required: [reason]
      properties:
        reason: {type: string, enum: [cannot_resume, too_slow, tables_changed]}
    ApplyForm:
      type: object
      description: Every other part is a file. Its extension tells SQL, YAML and the rows of a static table apart.
      additionalProperties: {type: string, format: binary}
      properties:
        set: {type: string, description: The set that owns these declarations.}
        prune: {type: boolean, description: Drop what the set no longer declares.}
        dry_run: {type: boolean, description: Only return the plan.}
        base: {type: integer, format: int64, description: Fail unless the declarations still have this version.}
        from: {type: string, description: "Where the backfill starts: a date, a duration, or now for none."}
        upgrade: {type: array, items: {type: string}, description: Tables to correct now if they are outdated.}
        preview: {type: string, description: "Only report what would have differed in this period, such as 24h."}
