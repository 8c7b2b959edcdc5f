// A user in India reads times in her zone and in UTC. The time of an offset reset follows her choice.

import assert from "node:assert/strict";

/** Noon in UTC is 17:30 in India. */
const NOON = Date.UTC(2031, 0, 15, 12);

async function previewReset(user, time, zone, effect) {
  await user.go("/groups/clock-readers");
  await user.press("Reset offsets");
  await user.choose("Move to", "A time");
  await user.see(zone, user.dialog);
  await user.fill("Time", time);
  await user.press("Preview");
  await user.see(effect);
  await user.page.keyboard.press("Escape");
}

export default async function ({ cluster, visit }) {
  await cluster.createTopic("clock", "--partitions 1 --config message.timestamp.after.max.ms=9000000000000");
  await cluster.addIdleGroup("clock-readers", "clock");
  for (const timestamp of [NOON - 1000, NOON]) {
    const response = await fetch(`${cluster.url}/v3/clusters/${cluster.id}/topics/clock/records`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ timestamp: new Date(timestamp), value: { type: "STRING", data: "tick" } }),
    });
    assert.match(await response.text(), /"error_code":200/);
  }
  const user = await visit({ timezoneId: "Asia/Kolkata" });
  const india = /Asia\/(Kolkata|Calcutta)/;
  await user.go("/topics/clock");
  await user.see("2031-01-15 17:30:00.000 UTC+5:30");
  await user.tab("Charts");
  await user.see(india, user.main.getByRole("figure"));
  await previewReset(user, "2031-01-15T17:30", india, "skip 1 record,");

  await user.reloading(() => user.choose("Time zone", "UTC"));
  await previewReset(user, "2031-01-15T12:00", "UTC", "skip 1 record,");
  await user.go("/topics/clock");
  await user.see("2031-01-15 12:00:00.000 UTC");
  await user.tab("Charts");
  await user.see("UTC", user.main.getByRole("figure"));
  await user.look("time-zone");
}
