// Line icons on a grid of 24 by 24.

const CIRCLE = "M3 12a9 9 0 1 0 18 0a9 9 0 1 0-18 0";
const PATHS = {
  overview: "M4 4h6v8H4zM14 4h6v4h-6zM14 12h6v8h-6zM4 16h6v4H4z",
  brokers: "M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01",
  topics: "M4 6h12M4 12h16M4 18h9",
  groups: "M6 8a3 3 0 1 0 6 0a3 3 0 1 0-6 0M3 20a6 6 0 0 1 12 0M16 5a3 3 0 0 1 0 6M18 15a6 6 0 0 1 3 5",
  streams: "M3 4h6v5H3zM3 15h6v5H3zM15 9.5h6v5h-6zM9 6.5h3v11H9M12 12h3",
  queues: "M3 7h4v10H3zM10 7h4v10h-4zM17 12h4M19 9l3 3-3 3",
  connectors: "M9 3v5M15 3v5M6 8h12v3a6 6 0 0 1-12 0zM12 17v4",
  schemas: "M9 4H8a2 2 0 0 0-2 2v4l-2 2 2 2v4a2 2 0 0 0 2 2h1M15 4h1a2 2 0 0 1 2 2v4l2 2-2 2v4a2 2 0 0 1-2 2h-1",
  clients: "M5 5h14v10H5zM2 19h20",
  transactions: "M4 8h15l-4-4M20 16H5l4 4",
  charts: "M4 4v16h16M8 15l4-5 3 3 5-6",
  events: `${CIRCLE}M12 7v5l3 2`,
  alerts: "M4 17h16l-2-3v-4a6 6 0 0 0-12 0v4zM10 21h4",
  access: "M5 11h14v9H5zM8 11V8a4 4 0 0 1 8 0v3",
  balancing: "M12 4v16M8 20h8M5 7h14M2 14l3-7 3 7zM16 14l3-7 3 7z",
  reassignment: "M3 7h4l9 10h5M3 17h4l9-10h5M18 4l3 3-3 3M18 14l3 3-3 3",
  backups: "M3 4h18v5H3zM5 9v11h14V9M10 13h4",
  metadata: "M4 3h7v5H4zM14 10h6v4h-6zM14 17h6v4h-6zM7 8v11h7M7 12h7",
  search: "M4 11a7 7 0 1 0 14 0a7 7 0 1 0-14 0M16 16l5 5",
  plus: "M12 5v14M5 12h14",
  close: "M6 6l12 12M18 6L6 18",
  menu: "M4 6h16M4 12h16M4 18h16",
  more: "M4.5 12h1M11.5 12h1M18.5 12h1",
  down: "M6 9l6 6 6-6",
  right: "M9 6l6 6-6 6",
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  download: "M12 4v11M7 11l5 5 5-5M5 20h14",
  send: "M21 3L3 10l7 4 4 7zM10 14L21 3",
  play: "M7 4l13 8-13 8z",
  stop: "M6 6h12v12H6z",
  refresh: "M20 12a8 8 0 1 1-3-6.2L20 8M20 3v5h-5",
  theme: "M20 14A8.5 8.5 0 1 1 10 4a7 7 0 0 0 10 10",
  good: `${CIRCLE}M8 12l3 3 5-6`,
  info: `${CIRCLE}M12 11v5M12 8h.01`,
  warn: "M12 4l9 16H3zM12 10v4M12 17h.01",
  bad: `${CIRCLE}M12 7v6M12 16h.01`,
};

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
