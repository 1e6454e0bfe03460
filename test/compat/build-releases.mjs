// Builds all earlier releases. Otherwise each worker builds those that it needs first, while real members are running.
import { withReleases } from './load-releases.mjs'

await withReleases(({ buildRelease, RELEASES }) => {
  for (const commit of RELEASES) buildRelease(commit)
})
