/**
 * A data plane without rows, for rings that are too large to simulate with them. Each stream takes
 * a random time, and its node publishes its progress as an agent does.
 */
import type { Millis } from '../../src/base/machine.ts'
import { STREAMING_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { Random } from '../../src/base/random.ts'
import {
  encodeStreamProgress,
  STREAMING_REPORT_INTERVAL_MS,
  type StreamProgress,
} from '../../src/cluster/changes/wire/streaming-metadata.ts'
import type { PendingStream } from '../../src/cluster/ring-event.ts'
import type { VirtualHost } from './host.ts'
import type { World } from './world.ts'

const BYTES_PER_MS = 10_000

/** Runs the streams that the nodes request from now on. Replaces the world's event listener. */
export function runTimedStreams(
  world: World,
  { min, max }: { readonly min: Millis; readonly max: Millis },
): void {
  const random = Random.from(1)
  world.onEvent = ({ by, event }) => {
    if (event.kind === 'ring.copy')
      runStream(world, world.host(by), event, random.between(min, max))
  }
}

function runStream(world: World, host: VirtualHost, stream: PendingStream, duration: Millis): void {
  const { node } = host
  /** A stream ends with the process that started it. */
  const schedule = (delay: Millis, action: () => void): void =>
    world.after(delay, () => {
      if (host.node === node) action()
    })
  const report = (elapsed: Millis): void => {
    const running = elapsed < duration ? [computeProgress(stream, elapsed, duration)] : []
    const value = encodeStreamProgress(running)
    world.sendCommand(host, { kind: 'publish', key: STREAMING_METADATA_KEY, value })
    if (value !== null) scheduleReport(elapsed)
  }
  const scheduleReport = (elapsed: Millis): void =>
    schedule(STREAMING_REPORT_INTERVAL_MS, () => report(elapsed + STREAMING_REPORT_INTERVAL_MS))
  scheduleReport(0)
  schedule(duration, () => world.sendCommand(host, { kind: 'copied', move: stream.move }))
}

function computeProgress(
  { move, tasks }: PendingStream,
  elapsed: Millis,
  duration: Millis,
): StreamProgress {
  const fraction = elapsed / duration
  return {
    move,
    ranges: tasks.length,
    rangesDone: Math.floor(fraction * tasks.length),
    fraction,
    bytes: elapsed * BYTES_PER_MS,
    bytesLeft: Math.round((duration - elapsed) * BYTES_PER_MS),
    secondsLeft: Math.round((duration - elapsed) / 1000),
    waitsFor: [],
  }
}
