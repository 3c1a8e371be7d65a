class AlterOrders < ActiveRecord::Migration[ActiveRecord::Migration.current_version]
  def change
    change_column :orders, :total, :decimal, precision: 20, scale: 4, null: false
    rename_column :orders, :placed, :placed_at
    add_column :orders, :state, :string, limit: 10, default: "new", null: false
    add_index :orders, %i[state placed_at]
    add_check_constraint :orders, "total >= 0", name: "total_is_not_negative"
  end
end
