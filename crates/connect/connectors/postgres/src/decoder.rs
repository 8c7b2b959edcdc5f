//! Turns the messages of `pgoutput` into records, and skips the events that the position has passed.

use std::collections::HashMap;
use std::rc::Rc;

use connect_api::{Error, ErrorKind, Loss, Result};
use connect_cdc::{Change, Operation, Place};
use connect_db_connections::postgres::Lsn;

use crate::captured::Captured;
use crate::catalog::Description;
use crate::database::Database;
use crate::deferred::{self, TakenKeys};
use crate::feed::{Feed, Source, now_us};
use crate::inserted::Inserted;
use crate::messages::Messages;
use crate::pgoutput::{LogicalMessage, Message, Relation, RowChange, Tuple};
use crate::position::Event;
use crate::setup::Setup;
use crate::toast::Prefetched;
use crate::{catalog, publication, toast};

#[derive(Default)]
struct Transaction {
    /// Where its commit record starts.
    commit: Lsn,
    time_us: i64,
    /// Its latest event.
    event: Event,
    origin: Option<(String, Lsn)>,
    /// It was emitted before. A resumed snapshot reads it again for its inserts.
    is_repeated: bool,
    /// Its id in the transaction metadata, once the emitter knows of it.
    id: Option<String>,
    taken_keys: TakenKeys,
}

/// A captured table as the log has last described it.
struct Known {
    relation: Relation,
    /// The table, and the transaction in which the catalog was asked for it.
    described: Option<(Rc<Captured>, u32)>,
}

pub struct Decoder {
    setup: Rc<Setup>,
    /// `None` for a table that is not captured.
    relations: HashMap<u32, Option<Known>>,
    transaction: Option<Transaction>,
    messages: Option<Messages>,
    /// The last transaction that has changed a captured table.
    pub last_xid: Option<u32>,
    pub inserted: Inserted,
    pub prefetched: Prefetched,
}

fn out_of_order() -> Error {
    Error::failed("PostgreSQL has sent a change without its transaction or its table's description.")
}

impl Decoder {
    pub fn new(setup: Rc<Setup>) -> Decoder {
        Decoder {
            setup,
            relations: HashMap::new(),
            transaction: None,
            messages: None,
            last_xid: None,
            inserted: Inserted::default(),
            prefetched: Prefetched::default(),
        }
    }

    pub fn in_transaction(&self) -> bool {
        self.transaction.is_some()
    }

    /// The id of the open transaction.
    pub fn xid(&self) -> Option<u32> {
        self.transaction.as_ref().map(|transaction| transaction.event.xid)
    }

    /// The query that the message will need, if its table stays as it is.
    pub fn query_for(&self, message: &mut Message) -> Option<String> {
        let Message::Row(change) = message else { return None };
        let (table, _) = self.relations.get(&change.relation)?.as_ref()?.described.as_ref()?;
        change.fill_unchanged();
        toast::Lookup::of(&self.setup, table, change).map(|lookup| lookup.sql)
    }

    pub async fn on_message(
        &mut self,
        lsn: Lsn,
        message: Message,
        feed: &mut Feed,
        database: &mut Database,
    ) -> Result<()> {
        match message {
            Message::Begin { commit, time_us, xid } => {
                let (event, is_repeated) = (Event { xid, ..Event::default() }, commit < feed.position.commit);
                self.transaction =
                    Some(Transaction { commit, time_us, event, is_repeated, ..Transaction::default() });
            }
            Message::Commit { end } => self.on_commit(end, feed)?,
            Message::Origin { lsn, name } => self.transaction()?.origin = Some((name, lsn)),
            Message::Relation(relation) => {
                let (oid, is_captured) = (relation.oid, self.setup.shared.captures(&relation.id));
                let is_same =
                    matches!(self.relations.get(&oid), Some(Some(known)) if known.relation == relation);
                feed.has_changed_table |= is_captured && !is_same;
                self.relations.insert(oid, is_captured.then_some(Known { relation, described: None }));
            }
            Message::Type => {}
            Message::Row(change) => self.on_row(lsn, change, feed, database).await?,
            Message::Truncate(tables) => {
                for oid in tables {
                    self.transaction()?.count(lsn);
                    let Some(table) = self.table(oid, None, feed, database).await? else { continue };
                    // An interrupted snapshot may have written records of which the offset knows nothing.
                    let loses_nothing = feed.position.snapshot.is_none()
                        && feed.emitter.coverage().is_empty(table.table.id());
                    if loses_nothing && self.setup.shared.skips(Operation::Truncate) {
                        continue;
                    }
                    if let Some(place) = self.transaction()?.place(feed) {
                        feed.emitter.change(&table.table, Change::Truncate, place)?;
                    }
                }
            }
            Message::Logical(message) => self.on_logical(lsn, message, feed)?,
        }
        Ok(())
    }

    fn transaction(&mut self) -> Result<&mut Transaction> {
        self.transaction.as_mut().ok_or_else(out_of_order)
    }

    fn on_commit(&mut self, end: Lsn, feed: &mut Feed) -> Result<()> {
        let transaction = self.transaction.take().ok_or_else(out_of_order)?;
        if !transaction.is_repeated {
            (feed.position.commit, feed.position.partial, feed.position.time_us) =
                (end, None, transaction.time_us);
        }
        if let Some(id) = &transaction.id {
            self.last_xid = Some(transaction.event.xid);
            let offset = feed.offset();
            feed.emitter.commit(id, transaction.time_us, offset);
        }
        Ok(())
    }

    async fn on_row(
        &mut self,
        lsn: Lsn,
        mut change: RowChange,
        feed: &mut Feed,
        database: &mut Database,
    ) -> Result<()> {
        self.transaction()?.count(lsn);
        let Some(table) = self.table(change.relation, Some(&change), feed, database).await? else {
            return Ok(());
        };
        change.fill_unchanged();
        let transaction = self.transaction.as_mut().ok_or_else(out_of_order)?;
        let xid = transaction.event.xid;
        let may_displace = transaction.taken_keys.note(&table, &change);
        let mut survivor = None;
        // The queries may fail, so they come before the position moves.
        if !transaction.is_repeated && !feed.position.has_passed(transaction.event) {
            feed.bytes += toast::fetch(database, &table, &mut change, xid, &self.prefetched).await?;
            if may_displace && let Some(old) = &change.old {
                match deferred::survivor(database, &table, old, xid).await {
                    Err(error) if error.kind() == ErrorKind::Data => self.setup.shared.on_bad_event(error)?,
                    found => survivor = found?,
                }
            }
        }
        let snapshot = feed.position.snapshot.as_ref();
        if snapshot.is_some_and(|progress| {
            transaction.commit >= progress.since && !progress.finished.contains(&change.relation)
        }) {
            self.inserted.note(&table, &change);
        }
        // Only the last record of an event may have its offset.
        let earlier = survivor.is_some().then(|| feed.position.offset());
        let Some(place) = transaction.place(feed) else { return Ok(()) };
        let setup = &self.setup;
        let Some((survivor, offset)) = survivor.zip(earlier) else {
            return emit(setup, &table, change, place, feed);
        };
        emit(setup, &table, change, Place { offset, ..place.clone() }, feed)?;
        let relaxed = table.relaxed_for(setup, &survivor, |_| true)?;
        let insert =
            RowChange { relation: table.description.oid, old: None, new: Some(survivor), is_insert: true };
        emit(setup, relaxed.as_ref().unwrap_or(&table), insert, place, feed)
    }

    fn on_logical(&mut self, lsn: Lsn, message: LogicalMessage, feed: &mut Feed) -> Result<()> {
        let is_wanted = Messages::is_wanted(&self.setup, &message.prefix)?;
        let place = if message.is_transactional {
            let transaction = self.transaction()?;
            transaction.count(lsn);
            if is_wanted { transaction.place(feed) } else { None }
        } else if lsn > feed.position.commit {
            feed.position.commit = lsn;
            is_wanted.then(|| feed.place(&Source { lsn, time_us: now_us(), ..Source::default() }))
        } else {
            None
        };
        if let Some(place) = place {
            let messages = self.messages.get_or_insert_with(|| Messages::new(&self.setup, &feed.emitter));
            messages.emit(&self.setup, message, place, &mut feed.emitter);
        }
        Ok(())
    }

    /// The table in a form that fits the change's rows, or `None` if it is not captured.
    async fn table(
        &mut self,
        oid: u32,
        change: Option<&RowChange>,
        feed: &mut Feed,
        database: &mut Database,
    ) -> Result<Option<Rc<Captured>>> {
        let xid = self.transaction()?.event.xid;
        let new = change.and_then(|change| change.new.as_deref()).unwrap_or_default();
        let Some(known) = self.relations.get_mut(&oid).ok_or_else(out_of_order)? else { return Ok(None) };
        let (mut table, asked) = match known.described.take() {
            Some((table, asked)) if asked == xid || !table.lacks_label(new) => (table, asked),
            _ => {
                database.wait_for(xid).await?;
                let key = feed.emitter.coverage().written_key(&known.relation.id).unwrap_or_default();
                let description = describe(database, &known.relation, key).await?;
                (Rc::new(Captured::new(&self.setup, description)?), xid)
            }
        };
        if let Some(relaxed) = table.relaxed_for(&self.setup, new, |_| true)? {
            table = Rc::new(relaxed);
        }
        let old = change.and_then(|change| change.old.as_deref()).unwrap_or_default();
        let is_known = |index| table.description.identity.is_none() && !table.record_key.contains(&index);
        if let Some(relaxed) = table.relaxed_for(&self.setup, old, is_known)? {
            table = Rc::new(relaxed);
        }
        known.described = Some((table.clone(), asked));
        Ok(Some(table))
    }
}

impl Transaction {
    /// Every event counts, also one that makes no record, so that the numbers do not depend on the filters.
    fn count(&mut self, lsn: Lsn) {
        let number = if lsn == self.event.lsn { self.event.number + 1 } else { 1 };
        self.event = Event { lsn, number, ..self.event };
    }

    /// Moves the position past the latest event, and returns its place. `None` if it was emitted before.
    fn place(&mut self, feed: &mut Feed) -> Option<Place> {
        if self.is_repeated {
            return None;
        }
        let Event { xid, lsn, .. } = self.event;
        if self.id.is_none() {
            feed.emitter.begin(self.id.insert(format!("{xid}:{}", self.commit.0)), self.time_us);
        }
        if feed.position.has_passed(self.event) {
            return None;
        }
        (feed.position.partial, feed.position.time_us) = (Some(self.event), self.time_us);
        Some(feed.place(&Source { lsn, time_us: self.time_us, xid: Some(xid), origin: self.origin.as_ref() }))
    }
}

async fn describe(
    database: &mut Database,
    relation: &Relation,
    written_key: &[String],
) -> Result<Description> {
    let shared = database.setup.shared.clone();
    let mut description =
        catalog::describe_logged(database.connection().await?, relation, written_key).await?;
    description.omitted = publication::omitted_columns(database, &description).await?;
    if !description.omitted.is_empty()
        && !shared.accepts(Loss::OmittedField)
        && description.has_logged_key()
        && !description.omitted.iter().any(|name| shared.is_custom_key(&relation.id, name))
    {
        catalog::read_back_omitted(database.connection().await?, &mut description).await?;
    }
    Ok(description)
}

fn emit(setup: &Setup, table: &Captured, change: RowChange, place: Place, feed: &mut Feed) -> Result<()> {
    match convert(setup, table, change) {
        Ok(change) => feed.emitter.change(&table.table, change, place),
        Err(error) => {
            let lsn = feed.position.partial.unwrap_or_default().lsn;
            setup.shared.on_bad_event(error.context(format_args!("The change at {lsn}")))
        }
    }
}

fn convert(setup: &Setup, table: &Captured, change: RowChange) -> Result<Change> {
    let is_delete = change.new.is_none();
    let operation = if is_delete { Operation::Delete } else { Operation::Update };
    // The deletes of signals only end windows.
    let is_signal = setup.shared.signal_table.as_ref() == Some(&table.description.id);
    if !change.is_insert && !is_signal && !setup.shared.skips(operation) {
        table.check_key(setup, is_delete.then(|| change.old.as_deref().unwrap_or_default()))?;
        if !is_delete {
            table.check_old_key(setup, change.old.as_deref())?;
        }
    }
    if let Some(new) = &change.new
        && !setup.shared.skips(if change.is_insert { Operation::Create } else { operation })
    {
        table.check_values(setup, new)?;
    }
    let row = |tuple: &Tuple| table.row(setup, tuple);
    Ok(match (change.old, change.new) {
        (_, Some(new)) if change.is_insert => Change::Create(row(&new)?),
        (None, Some(new)) => Change::Update { before: None, after: row(&new)? },
        (Some(mut old), Some(new)) => {
            // The old row may lack columns of the key. That is no change of the key.
            for &index in table.key.iter().chain(&table.record_key) {
                if table.lacks(&old, index)
                    && let (Some(old), Some(new)) = (old.get_mut(index), new.get(index))
                {
                    old.clone_from(new);
                }
            }
            Change::Update { before: Some(row(&old)?), after: row(&new)? }
        }
        (old, None) => Change::Delete(row(&old.unwrap_or_default())?),
    })
}
