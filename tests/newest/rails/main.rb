# Rails migrates with its own tasks, and writes and reads with Active Record.

require "rails"
require "active_record/railtie"

class Shop < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.root = __dir__
  config.eager_load = false
end
Shop.initialize!
Shop.load_tasks

class Customer < ActiveRecord::Base
  has_many :orders
end

class Order < ActiveRecord::Base
  belongs_to :customer
end

def expect(expected, actual)
  raise "expected #{expected.inspect}, got #{actual.inspect}" unless expected == actual
end

def rake(name, version: nil)
  ENV.update("VERSION" => version, "VERBOSE" => "false")
  Rake::Task.tasks.each(&:reenable)
  Rake::Task[name].invoke
  Order.reset_column_information
end

NAME = "Zoë 🧵"
PLACED = Time.utc(2024, 2, 29, 23, 59, 59, 123_456)
DETAILS = { "gift" => true, "note" => "it's \\ \"🎁\"", "sizes" => [1, 2.5, nil] }

$stdout.sync = true
puts "Rails #{Rails.version}"

rake "db:migrate", version: "1"
customer = Customer.create!(name: NAME)
customer.orders.create!(total: "17.77", placed: PLACED, details: DETAILS)
customer.orders.insert_all!([{ total: "0.10" }, { total: "0.20" }])

order = Order.eager_load(:customer).where("details->>'$.note' = ?", DETAILS["note"]).sole
expect [NAME, "17.77".to_d, PLACED, DETAILS], [order.customer.name, order.total, order.placed, order.details]
expect({ NAME => "18.07".to_d }, Customer.joins(:orders).group(:name).sum("orders.total"))

# The duplicate rolls the whole transaction back.
begin
  Order.transaction do
    Order.lock.find(order.id).destroy!
    expect 2, Order.count
    Customer.create!(name: NAME)
  end
rescue ActiveRecord::RecordNotUnique
  # This is expected.
end
expect [1, 3], [Customer.count, Order.count]

rake "db:migrate"
Order.transaction { Order.update_counters(order.id, total: "1234567890123456.0001".to_d) }
Order.upsert({ id: order.id, customer_id: customer.id, total: 0, state: "paid" }, update_only: :state)
order = Order.find(order.id)
expect ["1234567890123473.7701".to_d, PLACED, "paid", DETAILS], [order.total, order.placed_at, order.state, order.details]
expect({ "new" => 2, "paid" => 1 }, Order.group(:state).count)

# Rails has described the tables in this file. A database that is made from it must give the same file again.
schema = File.read("db/schema.rb")
[
  't.bigint "customer_id", null: false',
  't.decimal "total", precision: 20, scale: 4, null: false',
  't.datetime "placed_at"',
  't.json "details"',
  't.string "state", limit: 10, default: "new", null: false',
  't.index ["state", "placed_at"], name: "index_orders_on_state_and_placed_at"',
  'add_foreign_key "orders", "customers", on_delete: :cascade',
].each { |line| expect [line], schema.lines.map(&:strip).grep(line) }
expect ["total_is_not_negative"], Order.lease_connection.check_constraints(:orders).map(&:name)

rake "db:reset"
rake "db:schema:dump"
expect schema, File.read("db/schema.rb")
