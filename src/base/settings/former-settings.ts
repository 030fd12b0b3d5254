/**
 * The former names of settings. None is accepted, but ignoring one could start a node without its
 * store, so the error names the present one. Local clusters also have them in their stored flags.
 */

/** The present name by former name, or null if the setting was removed. */
export const FORMER_SETTINGS: ReadonlyMap<string, string | null> = new Map(
  Object.entries({
    ownData: 'externalData',
    copyRate: 'streamThroughput',
    copyLinkRate: 'streamPeerThroughput',
    copyParallel: 'streamConcurrency',
    dataReserve: 'minFreeDisk',
    edgePeriod: 'monitorPeriod',
    edges: 'monitoredPeers',
    edgesThin: 'largeClusterSize',
    relays: 'indirectProbes',
    ackFloor: 'minProbeTimeout',
    ackPrior: 'initialProbeTimeout',
    ackCap: 'maxProbeTimeout',
    lagCap: 'slowMemberTimeout',
    relayWait: 'indirectProbeTimeout',
    phiFloor: 'phiMinStdDev',
    phiPause: 'phiAcceptablePause',
    suspicionRange: 'suspicionMaxFactor',
    healthMax: 'maxHealthScore',
    suspicionStretch: 'suspicionHealthFactor',
    isolationCap: 'isolationTimeout',
    checkGap: 'verifyTimeout',
    crashWait: 'crashTimeout',
    stall: 'pauseThreshold',
    retransmits: 'retransmitFactor',
    datagram: 'maxDatagramBytes',
    syncWait: 'syncDelay',
    reconnectPace: 'reconnectRate',
    viewQuiet: 'viewDebounce',
    cutQuiet: 'failureDebounce',
    leaveWait: 'leaveTimeout',
    tombstoneFloor: 'minTombstoneAge',
    membersMax: 'maxMembers',
    factQuota: 'maxMetadataBytes',
    factInline: 'inlineMetadataBytes',
    phiAccuses: 'phiSuspicion',
    lifeProof: 'implicitRefutation',
    streamPing: 'tcpPing',
    quietRounds: 'stableRounds',
    quietWindows: 'stragglerWindows',
    rankDelay: 'proposerDelay',
    ballotPatience: 'ballotTimeout',
    askPatience: 'ringFetchTimeout',
    silentFor: 'minDowntime',
    joinerPatience: 'joiningNodeTimeout',
    dropGrace: 'cleanupDelay',
    historyRecords: 'historyEpochs',
    secondChance: null,
  }),
)

/** Says what to do about a former name, given the present one. */
export function describeRenaming(present: string | null): string {
  return present === null ? 'no longer exists; remove it' : `was renamed to ${present}`
}

/** Returns the table with each name spelled as a flag or a variable. */
export function spellFormerSettings(spell: (key: string) => string): Map<string, string | null> {
  return new Map(
    [...FORMER_SETTINGS].map(([former, present]) => [spell(former), present && spell(present)]),
  )
}
