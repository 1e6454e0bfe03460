import type { Names } from './public-names.js'

const wordsOf = (text: string): string[] => text.trim().split(/\s+/)

/**
 * The public names of the previous release that were removed on purpose. A key is an entry point, or a place in the
 * release's list in `names`. Empty this list when you record the next release.
 */
export const REMOVED_NAMES: readonly { readonly because: string; readonly names: Names }[] = [
  {
    because: "they run tutti's own campaigns, which users start with `tutti sim`",
    names: {
      'tutti/sim': wordsOf(`
        backpressureWorkload byzantineWorkload ByzantineWorkloadOptions CallsOptions callsWorkload Campaign
        ClusterOptions CongestionOptions entriesWorkload Fault FAULT_KINDS FaultKind FaultSpan FIGURES Figures
        LARGE_GROUP_FAULT_KINDS LastFaults LINK_FAULT_KINDS loadRelease machinesWorkload messageWorkload ORDERS
        outagesWorkload podsWorkload RecoveryOptions recoveryWorkload Release replayOf requestsWorkload Run
        runCampaign runSchedule runWorkload Schedule scheduleOf ScheduleOptions shardsWorkload StateOptions
        stateWorkload SteadyOptions steadyWorkload streamsWorkload topicsWorkload transactionsWorkload Verdict
        Verdicts Workload
      `),
    },
  },
  {
    because: 'they do the work of `tutti bench wire`, `feed` and `links`, and only the internals describe them',
    names: {
      'tutti/bench': wordsOf(`
        BROKER_NAMES BrokerName brokerVersion FeedCase FeedCost FeedFigures FeedOptions FeedResult FeedSystem
        LINK_SCENARIOS linkChanges LinkFigures LinkResult LinkRunner LinkScenario measureLinks optionsLacking
        realScenarios runFeed runLinks runWire SimulatedLinkOptions simulateLinks whyNoBroker whyNoShapedLinks
        whyNoWire WireCase WireFigures WireOptions WireResult
      `),
    },
  },
  {
    because: 'they were deprecated in favour of `runW0` and `reportPicture`',
    names: {
      'tutti/bench': ['Api', 'HEADLINE_API', 'lossSeries', 'throughputGroups'],
      'tutti/bench: Way': ['api'],
      'tutti/bench: WorkloadResult': ['api'],
      'tutti/bench: W1Options': ['api'],
      'tutti/bench: LatencyOptions': ['api'],
      'tutti/bench: LossOptions': ['api'],
      'tutti/bench: LossPoint': ['api'],
      'tutti/bench: W2Options': ['api'],
      'command line: tutti bench': ['--api'],
    },
  },
  { because: 'it was deprecated in favour of `hold`', names: { 'tutti: Slab': ['keep'] } },
  { because: 'a log gets its format when it is opened', names: { 'tutti/log: LogPort': ['raiseVersion'] } },
]
