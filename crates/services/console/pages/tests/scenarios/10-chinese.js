// A browser that prefers Chinese gets every page in Chinese. The switches for language and theme outlast a reload.

import assert from "node:assert/strict";

export default async function ({ cluster, visit }) {
  await cluster.createTopic("dingdan", "--partitions 1");
  await cluster.produce("dingdan", [["订单一", '{"商品":"绿茶"}']]);
  await cluster.addIdleGroup("结算组", "dingdan");
  const user = await visit({ locale: "zh-CN" });
  await user.go("/");
  await user.see(/集群运行正常|的一块磁盘已使用/);
  assert.equal(await user.page.locator("html").getAttribute("lang"), "zh-CN");
  await user.look("chinese-overview");
  await user.visitEveryPage(async () => assert.match(await user.main.innerText(), /\p{Script=Han}/u));
  await user.open("消费组");
  await user.follow("结算组");
  await user.see("没有正在运行的消费者");
  await user.look("chinese-group");
  await user.follow("dingdan");
  await user.see("绿茶");
  await user.look("chinese-messages");

  const background = () => user.page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  const light = await background();
  await user.press("切换浅色和深色");
  await user.reloading(() => user.press("English"));
  await user.figure("Records", "1");
  assert.notEqual(await background(), light);
}
