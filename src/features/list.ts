/**
 * All features. In an agent, they open and start in this order, and drain and close in reverse.
 * This file imports none of them, so a feature that is off is not loaded.
 */
import type { FeatureEntry } from '../agent/feature.ts'

// oxfmt-ignore
export const FEATURES: readonly FeatureEntry[] = [
  { name: 'security', enabledBy: ['encryption', 'keyring', 'tokensFile', 'apiCert', 'apiKey'], load: () => import('./security/index.ts'), hasCommands: true },
  { name: 'recording', enabledBy: ['record'], load: () => import('./recording/index.ts'), hasCommands: true },
  { name: 'kv', enabledBy: ['kv', 'externalData'], load: () => import('./kv/index.ts'), hasCommands: true },
  { name: 'locks', load: () => import('./locks/index.ts'), hasCommands: true },
  { name: 'services', load: () => import('./services/index.ts'), hasCommands: true },
  { name: 'channels', load: () => import('./channels/index.ts') },
  { name: 'sharding', requires: ['locks', 'channels'], load: () => import('./sharding/index.ts') },
  { name: 'monitoring', load: () => import('./monitoring/index.ts'), hasCommands: true },
  { name: 'doctor', load: () => import('./doctor/index.ts'), hasCommands: true },
  { name: 'history', load: () => import('./history/index.ts'), hasCommands: true },
  { name: 'consul', requires: ['locks', 'services'], enabledBy: ['consul'], load: () => import('./consul/index.ts'), hasCommands: true },
  { name: 'dns', requires: ['services'], enabledBy: ['dns'], load: () => import('./dns/index.ts') },
  { name: 'dashboard', enabledBy: ['api'], load: () => import('./dashboard/index.ts') },
  { name: 'planner', hasCommands: true },
  { name: 'local-cluster', requires: ['security'], hasCommands: true },
]
