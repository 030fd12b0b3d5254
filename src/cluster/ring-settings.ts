/**
 * The tunable parameters of the ring protocol, with their help texts. Times are in milliseconds.
 */
import { command } from '../base/text/message.ts'
import type { SettingDeclarations, SettingValues } from '../base/settings/settings.ts'

export const ringSettings = {
  stableRounds: {
    kind: 'number',
    unit: 'rounds',
    default: 2,
    min: 1,
    max: 100,
    why:
      'A change is proposed once all ring voters have had the same view for one window: this ' +
      'many gossip rounds times log2 N, for N ring voters.',
  },
  stragglerWindows: {
    kind: 'number',
    unit: 'windows',
    default: 5,
    min: 1,
    max: 100,
    why:
      'Number of such windows after which a majority that agrees proceeds without the rest, so ' +
      'that neither a stuck voter nor a steady stream of requests can block changes.',
  },
  proposerDelay: {
    kind: 'number',
    unit: 'ms',
    default: 400,
    min: 1,
    max: 60000,
    why:
      'Ring voters propose in a fixed order, each this much later than the previous one, so ' +
      'that proposals rarely compete.',
  },
  ballotTimeout: {
    kind: 'number',
    unit: 'ms',
    default: 1500,
    min: 10,
    max: 60000,
    why:
      'How long a Paxos ballot waits for a majority before it is retried. Each retry waits twice ' +
      'as long, up to eight times this time.',
  },
  ringFetchTimeout: {
    kind: 'number',
    unit: 'ms',
    default: 1000,
    min: 10,
    max: 60000,
    why:
      'How long this node waits for missing ring epochs from one member before it tries the ' +
      'next.',
  },
  minDowntime: {
    kind: 'number',
    unit: 'ms',
    default: 5000,
    min: 0,
    max: 86400000,
    why:
      'A node is not removed or replaced if this node has heard from it within this time, ' +
      'whatever other nodes report.',
  },
  joiningNodeTimeout: {
    kind: 'number',
    unit: 'ms',
    default: 600_000,
    min: 1000,
    max: 604_800_000,
    why:
      'If a joining node is down this long during streaming, its join is cancelled as soon as ' +
      'another change needs its ranges. A decommission that only waits for that join is ' +
      'refused instead. No data is lost.',
  },
  cleanupDelay: {
    kind: 'number',
    unit: 'ms',
    default: 10000,
    min: 0,
    max: 86400000,
    why:
      'How long a node keeps the rows of a range after all new owners have confirmed the ' +
      'transfer, for requests still in flight.',
  },
  historyEpochs: {
    kind: 'number',
    unit: 'records',
    default: 256,
    min: 1,
    max: 65536,
    why:
      `Number of ring epochs kept in memory and on disk. ${command('watch').text} can resume from the ` +
      `oldest. It has no effect on ${command('history').text}.`,
  },
  historyBytes: {
    kind: 'number',
    unit: 'bytes',
    default: 1_000_000,
    min: 0,
    max: 1_000_000_000,
    why:
      'Size limit of those epochs. The current epoch is always kept. ' +
      'An epoch counts as at most 200,000 bytes.',
  },
} as const satisfies SettingDeclarations

export type RingSettings = SettingValues<typeof ringSettings>
