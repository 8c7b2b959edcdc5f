//! Creates a topic if it does not exist, and prints the end offset of each partition: `administer localhost:9092 TOPIC`

use barnabas_client::messages::create_topics_request::CreatableTopic;
use barnabas_client::{Admin, ClientConfig, Cluster, ErrorCode, LATEST, TopicPartition};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [server, name] = &arguments[..] else {
        return Err("usage: administer HOST:PORT TOPIC".into());
    };
    let config = ClientConfig { bootstrap_servers: vec![server.clone()], ..Default::default() };
    let admin = Admin::new(Cluster::new(config));

    // A replication factor of -1 stands for the cluster's default.
    let topic =
        CreatableTopic { name: name.into(), num_partitions: 3, replication_factor: -1, ..Default::default() };
    for (name, outcome) in admin.create_topics(vec![topic]).await? {
        match outcome {
            Ok(()) => println!("created {name}"),
            Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => println!("{name} exists"),
            Err(error) => return Err(error.into()),
        }
    }

    // A broker may need a moment to learn of a new topic. `leader` waits for that.
    admin.cluster.leader(name, 0).await?;
    let mut wanted = Vec::new();
    for one in &admin.cluster.topic(name).await?.partitions {
        wanted.push((TopicPartition { topic: name.as_str().into(), partition: one.partition }, LATEST));
    }
    for (partition, end) in admin.offsets(&wanted).await? {
        println!("{partition} ends at offset {}", end?);
    }
    Ok(())
}
