// The course of the cluster, a topic, a group or a broker over the last hour, day or week.

import {
  api,
  Card,
  Chart,
  Empty,
  formatBytes,
  formatCompact,
  formatPercent,
  Loaded,
  type Point,
  Segments,
  useLoad,
  useQuery,
  withQuery,
} from "../kit";
import { t } from "./texts";

type Name = keyof typeof t.names;
type Range = keyof typeof t.ranges;

/** The answer of `GET /api/clusters/{cluster_id}/history`. */
interface Course {
  is_kept: boolean;
  step_ms: number;
  times: number[];
  series: Partial<Record<Name, (number | null)[]>>;
}

const HOUR = 3_600_000;
const LENGTHS: Record<Range, number> = { "1h": HOUR, "24h": 24 * HOUR, "7d": 168 * HOUR };
const RANGES = Object.entries(t.ranges) as [Range, string][];
const SHOWN: Record<"cluster" | "topic" | "group" | "broker", Name[]> = {
  cluster: ["records_per_second", "lag"],
  topic: ["records_per_second", "bytes"],
  group: ["lag"],
  broker: ["processors", "memory_bytes", "records_per_second", "bytes", "disk_used"],
};
const FORMATS: Partial<Record<Name, (value: number) => string>> = {
  bytes: formatBytes,
  memory_bytes: formatBytes,
  disk_used: formatPercent,
  processors: (cores) => `${formatCompact(cores * 100)}%`,
};

/** A pause that is much longer than the usual one between samples becomes a gap in the line. */
function points({ times, series, step_ms }: Course, name: Name): Point[] {
  const pauses = times.map((time, index) => time - (times[index - 1] ?? time - step_ms));
  const usual = pauses.toSorted((a, b) => a - b)[pauses.length >> 1] ?? step_ms;
  return times.flatMap((time, index): Point[] => {
    const point: Point = [time, series[name]?.[index] ?? null];
    return (pauses[index] ?? 0) > 2.5 * usual ? [[time - step_ms, null], point] : [point];
  });
}

interface Props {
  kind: keyof typeof SHOWN;
  /** The topic, the group or the broker. */
  name?: string;
  /** Shows all series of the cluster. */
  isWhole?: boolean;
}

export function HistoryChart({ kind, name, isWhole = false }: Props) {
  const [given, setRange] = useQuery("range", "1h");
  const range = RANGES.find(([known]) => known === given)?.[0] ?? "1h";
  const subject = kind === "cluster" ? {} : { [kind]: name };
  const load = useLoad<Course>(withQuery(api`/history`, { range, ...subject }), { refreshMs: 30_000 });
  const names = isWhole ? (Object.keys(t.names) as Name[]) : SHOWN[kind];
  const now = Date.now();
  return (
    <Card
      title={isWhole ? t.range : t.title}
      actions={<Segments label={t.range} value={range} options={RANGES} onChange={setRange} />}
    >
      <Loaded load={load}>
        {(course) =>
          course.is_kept ? (
            <div class="columns">
              {names
                .filter((one) => course.series[one])
                .map((one) => (
                  <Chart
                    key={one}
                    title={t.names[one]}
                    series={[{ name: t.names[one], points: points(course, one) }]}
                    format={FORMATS[one] ?? formatCompact}
                    fromMs={now - LENGTHS[range]}
                    toMs={now}
                  />
                ))}
            </div>
          ) : (
            <Empty title={t.notKept} icon="charts">
              {t.howToKeep}
            </Empty>
          )
        }
      </Loaded>
      {kind === "broker" && load.data && load.data.times.length > 0 && !load.data.series.processors && (
        <small class="muted">{t.noProcess}</small>
      )}
    </Card>
  );
}
