/** Service sources for a fake agent that has no services. */
import type { ServiceSources } from '../../../src/features/services/agent/services.ts'

const self = { name: 'n1', hostId: 'h1', address: '127.0.0.1:7946', dc: 'dc1', rack: 'r1' }

export const noServices: ServiceSources = {
  catalogue: {
    all: [],
    nodes: [{ ...self, isDown: false, isSelf: true, maintenance: undefined }],
    self: { node: 'n1', dc: 'dc1', dcs: ['dc1', 'dc2'] },
    warmedUp: Promise.resolve(),
    isComplete: true,
    waitWhile: () => Promise.resolve(),
    awaitRejoin: () => Promise.resolve(),
    getIndex: () => 1,
    flushChanges: () => undefined,
    getNodeHost: () => undefined,
    getInstances: () => [],
    getNodeInstances: () => [],
    waitForChange: () => Promise.resolve(),
  },
  local: {
    add: () => undefined,
    remove: () => false,
    verifyCheckTargets: () => Promise.resolve(),
    getApiRegistration: () => undefined,
    findServiceOfCheck: () => undefined,
    removeCheck: () => undefined,
    reportStatus: () => false,
    reportResult: () => false,
    startMaintenance: () => false,
    setNodeMaintenance: () => undefined,
    flush: () => Promise.resolve(),
  },
}
