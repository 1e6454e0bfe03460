/** Address and port of a member's unicast socket. */
export interface Endpoint {
  readonly address: string
  readonly port: number
}

/**
 * What a member tells the others about itself: a frozen JSON object. Augment this interface to declare your own fields.
 */
export interface MemberMeta {
  readonly [field: string]: unknown
}

/**
 * One incarnation of a member of a group. After a restart or an exclusion, the name can be the same, but the
 * incarnation is always new.
 */
export interface Member {
  readonly name: string
  /** 64 random bits, as 16 hex digits. */
  readonly incarnation: string
  readonly endpoint: Endpoint
  readonly voter: boolean
  /** The member's `meta` option. Absent if it has passed none. */
  readonly meta?: MemberMeta
}

/** An agreed list of members, in order of seniority. */
export interface View {
  /** 64 random bits as 16 hex digits, the same in all views since the founder's first one. */
  readonly lineage: string
  /** 1 in the founder's first view, then one more in each view. */
  readonly id: number
  readonly members: readonly Member[]
  /**
   * False if this lineage continued without a quorum (`partition: 'continue'`). Another lineage may then have had the
   * quorum.
   */
  readonly primary: boolean
  /** Present if `confirm: 'majority'` is in effect, so that messages wait only for a majority of the servers. */
  readonly confirm?: 'majority' | undefined
}
