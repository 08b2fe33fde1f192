import t from "tap";
import { report, type Sample, trendOf } from "../../bench/soak/report.ts";

/** Twenty samples of each phase, with ten runs or releases between two. */
function samplesOf(heapAt: (jobs: number, releases: number, i: number) => number): Sample[] {
  return Array.from({ length: 40 }, (_, i) => {
    const counts = { jobs: 10 * Math.min(i, 20), releases: 10 * Math.max(0, i - 20) };
    const memory = { heap: heapAt(counts.jobs, counts.releases, i) };
    const reading = { memory, handles: { descriptors: 80 }, disk: { small: 4_096, large: 5e6 } };
    return { phase: i < 20 ? "jobs" : "releases", counts, hosts: { m1: reading } };
  });
}

const heap = ({ hosts }: Sample): number => hosts["m1"]?.memory["heap"] ?? 0;

t.test("growth is projected by its own cause", async t => {
  const samples = samplesOf((jobs, releases) => 2e7 + 1_000 * jobs + 2e4 * releases);
  t.match(trendOf(samples, "jobs", heap), { perYear: 525_600_000 });
  t.match(trendOf(samples, "releases", heap), { perYear: 36_500_000 });
  t.match(report(samples), /^m1 +heap +20.00 MB to 20.10 MB +526 MB ± 53 MB /m);
  t.match(report(samples), /large/);
  t.notMatch(report(samples), /small/);
});

t.test("what is cleaned up from time to time is not growth", async t => {
  const samples = samplesOf((_jobs, _releases, i) => 2e7 + (i % 7) * 1e6);
  t.match(trendOf(samples, "jobs", heap), { perYear: 0 });
  t.throws(() => trendOf(samples.slice(0, 20), "releases", heap), /has had no releases/);
});
