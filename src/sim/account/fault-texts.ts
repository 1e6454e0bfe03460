/** Describes the faults of the network, with the arguments of the call that began them. */

import type { CutOptions, Impairment, Scope } from '../conditions.js'
import type { Link } from '../switch/links.js'
import { fieldsText } from './fields.js'

export function impairmentText(impairment: Impairment, { from, to }: Scope): string {
  return `impairment (${fieldsText(impairment)}) from ${hostsText(from)} to ${hostsText(to)}`
}

export function cutText(from: string, to: string, { multicastOnly, unicastOnly }: CutOptions): string {
  return `${multicastOnly ? 'multicast ' : unicastOnly ? 'unicast ' : ''}cut from ${from} to ${to}`
}

export function sidesText(sides: readonly (readonly string[])[]): string {
  return [...sides.map(hostsText), ...(sides.length === 1 ? ['the others'] : [])].join(' | ')
}

export function linkText(link: Link, hosts: string | readonly string[] | undefined): string {
  return `link (${fieldsText(link)}) of ${hostsText(hosts)}`
}

const hostsText = (hosts: string | readonly string[] = 'all'): string => [hosts].flat().join(' ')
