/**
 * A simulated agent as users run it: a node with the built-in store, and the agent's own reporters,
 * which publish its load, findings, votes, and the progress of streaming and repair.
 */
import {
  DataNode,
  type DataNodeOptions,
} from '../../../simulations/swarm/ring/simulated-parts/data-node.js'
import { RowStore } from '../../../simulations/swarm/ring/simulated-parts/row-store.js'
import type { OpenStore } from '../../../simulations/swarm/ring/simulated-parts/simulated-row-services.js'
import { encodeApiAddress } from '../../../src/agent/api/api-metadata.js'
import { silentLog } from '../../../src/agent/events/log.js'
import { LocalFindings } from '../../../src/agent/health/local-findings.js'
import { createPauseReporter } from '../../../src/agent/health/process-pauses.js'
import { VoteReporter } from '../../../src/agent/runtime/vote-reporter.js'
import { MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.js'
import { Scope } from '../../../src/agent/system/scope.js'
import type { Millis } from '../../../src/base/machine.js'
import { API_METADATA_KEY, BUILD_METADATA_KEY } from '../../../src/base/metadata-keys.js'
import type { Entry, Span } from '../../../src/base/storage.js'
import type { NodeOptions } from '../../../src/node/node-components.js'
import type { NodeCommand, NodeEvent } from '../../../src/node/node.js'
import { encodeBuild } from '../../../src/reports/build-info.js'
import {
  LoadReporter,
  publishStoreKind,
  startRepairReports,
  startStreamingReports,
} from '../../../src/features/kv/agent/metadata-reports.js'
import { getKeyspaceSpan } from '../../../src/features/kv/core/row.js'
import { WATERMARK_KEYS_SPAN } from '../../../src/features/kv/core/store/repair-watermarks.js'
import { getKeyspaceLabel } from '../../../src/cluster/record/record.js'

/** The free space of every disk. */
const FREE_BYTES = 100e9
const BUILD = { version: '1.0.0', commit: '0123abcd', featureLevel: MAX_FEATURE_LEVEL }

/** A disk that counts how often its rows are scanned. */
export class FleetDisk extends RowStore {
  scans = 0

  override scan(span: Span): Entry[] {
    if (span !== WATERMARK_KEYS_SPAN) this.scans++
    return super.scan(span)
  }

  /** The bytes of the rows in a span. An engine estimates them without a scan. */
  measure(span: Span): number {
    return super.scan(span).reduce((sum, { key, value }) => sum + key.length + value.length, 0)
  }
}

interface FleetAgentOptions extends Pick<DataNodeOptions, 'startCount' | 'markRunnable'> {
  readonly disk: FleetDisk
}

const ignore = (): void => undefined

/** The ring swarm's faults and observers, all switched off. */
const FAULT_FREE = {
  latency: () => 0,
  engine: { bare: true },
  repairInterval: undefined,
  barrierLags: [],
  externalStore: undefined,
  publishesReports: false,
  isRepairHeld: () => false,
  isDataLinkBlocked: () => false,
  count: ignore,
  onLostRowsRepaired: ignore,
  onStaleDisk: ignore,
  onRowsMissing: ignore,
  onWatermarkRaised: ignore,
  onPrematureFailure: ignore,
  onScanned: ignore,
  onChunkStreamed: ignore,
  onRangeCleaned: ignore,
  onSend: ignore,
} satisfies Partial<DataNodeOptions>

export class FleetAgent extends DataNode {
  /** Passes an event of the node to the reporters. */
  report: (event: NodeEvent) => void = ignore
  loadReporter: LoadReporter | undefined

  constructor(options: NodeOptions, { disk, ...process }: FleetAgentOptions, now: Millis) {
    const random = options.random.fork('data')
    const onOpen = (store: OpenStore): void => this.startReporters(store, disk, options)
    super(options, { ...FAULT_FREE, ...process, rows: disk, random, onOpen }, now)
  }

  private startReporters(store: OpenStore, disk: FleetDisk, { address }: NodeOptions): void {
    const { services, hints, time } = store
    const scope = new Scope(time, (error) => {
      throw error
    })
    // The node handles a command in its next step, so the caller learns of no rejection.
    const command = (each: NodeCommand): string | undefined => {
      store.sendCommand(each)
      return undefined
    }
    const publish = (key: string, value: Uint8Array | null): string | undefined =>
      command({ kind: 'publish', key, value })
    const host = { storageScope: scope, publish, log: silentLog }
    const listKeyspaces = () => this.record?.record.keyspaces ?? []
    const measureKeyspaces = (): number =>
      listKeyspaces().reduce(
        (sum, keyspace) => sum + disk.measure(getKeyspaceSpan(getKeyspaceLabel(keyspace))),
        0,
      )
    const loadSources = {
      measureSize: (span?: Span) => Promise.resolve(span ? disk.measure(span) : measureKeyspaces()),
      measureStreamingSpace: () => Promise.resolve(FREE_BYTES),
      listKeyspaces,
    }
    this.loadReporter = new LoadReporter(scope, loadSources, publish)
    startStreamingReports(host, () => services.streamer.progress())
    startRepairReports(host, () => ({ keyspaces: services.repairer.progress, hints: hints.all }))
    services.repairer.start()
    services.statePublisher.publish()
    publishStoreKind(host, 'kv')
    publish(API_METADATA_KEY, encodeApiAddress('0.0.0.0:7980', address))
    publish(BUILD_METADATA_KEY, encodeBuild(BUILD))

    const findings = new LocalFindings(scope, command)
    const recordPause = createPauseReporter(scope, findings, () => scope.now())
    const votes = new VoteReporter(this, publish)
    this.report = (event) => {
      if (event.kind === 'node.stalled') recordPause(event.millis)
      if (event.kind === 'ring.changed') findings.republish()
      if (event.kind === 'ring.voted') scope.after(0, () => votes.report(event))
    }
  }
}
