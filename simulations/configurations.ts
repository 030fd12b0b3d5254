/**
 * The configurations that every scenario can be run with, so that the worth of each part is seen:
 * the protocol as shipped, SWIM as published, SWIM with each part of Lifeguard, and ours without
 * its held lines or one job of phi. All are settings of one and the same code.
 */
import type { GossipSettings } from '../src/gossip/settings.js'
import { lifeguardParts, plainSwim } from './variants.js'

export interface ProtocolVariant {
  readonly name: string
  readonly says: string
  /** SWIM, or built on it: the names of memberlist's settings hold for it too. */
  readonly isSwim?: boolean
  readonly settings: Partial<GossipSettings>
  /** A protocol with code of its own, which has none of these settings. */
  readonly own?: OwnSource
}

/** The module of a protocol, or the name of one that is built in: a plain value, so that threads can load it for themselves. */
export type OwnSource = OwnCode & { readonly settings: Readonly<Record<string, unknown>> }
export type OwnCode = { readonly url: string } | { readonly builtIn: string }

/** As shipped, in the profile that the run is given. */
export const SHIPPED: ProtocolVariant = {
  name: 'murmur',
  says: "murmur's protocol with all its features",
  settings: {},
}

const { probe, suspicion, buddy } = lifeguardParts

/** In the order of tables and plots; the first is the one that others are compared with. */
export const configurations: readonly ProtocolVariant[] = [
  SHIPPED,
  { name: 'swim', says: 'plain SWIM with fixed timeouts', isSwim: true, settings: plainSwim },
  {
    name: 'swim+probe',
    says: "SWIM with Lifeguard's local health aware probes",
    isSwim: true,
    settings: { ...plainSwim, ...probe },
  },
  {
    name: 'swim+suspicion',
    says: "SWIM with Lifeguard's dynamic suspicion timeout",
    isSwim: true,
    settings: { ...plainSwim, ...suspicion },
  },
  {
    name: 'swim+buddy',
    says: "SWIM with Lifeguard's direct notification of suspects",
    isSwim: true,
    settings: { ...plainSwim, ...buddy },
  },
  {
    name: 'lifeguard',
    says: 'SWIM with all three parts of Lifeguard',
    isSwim: true,
    settings: { ...plainSwim, ...probe, ...suspicion, ...buddy },
  },
  {
    name: 'no-lines',
    says: 'murmur without TCP connections that reveal a crash',
    settings: { crashWait: 0 },
  },
  {
    name: 'no-phi-timeout',
    says: 'murmur with a fixed probe timeout of 0.5 s',
    settings: { ackFloor: 500, ackPrior: 500, ackCap: 500 },
  },
  {
    name: 'no-phi-accusation',
    says: 'murmur, but a high phi alone raises no suspicion',
    settings: { phiAccuses: false },
  },
  {
    name: 'no-edges',
    says: 'murmur without monitored peers, and so without phi',
    settings: { edges: 0 },
  },
]
